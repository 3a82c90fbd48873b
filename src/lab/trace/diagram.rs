//! Draws messages as a sequence diagram, in SVG. Each member has a vertical line, and each message
//! a row with an arrow and a text.

use std::collections::BTreeSet;

use super::line::Line;

/// The height of a row, in pixels.
pub const ROW: usize = 20;
/// The distance between two members' lines.
const LANE: usize = 44;
/// At least the width of a character.
const CHARACTER: usize = 8;
const SUMMARY_CHARS_MAX: usize = 160;
/// The ids are repeated after so many rows, so that each screen has them.
const ROWS_BETWEEN_HEADS: usize = 25;

/// The members of a diagram, from left to right. All parts take the colour of the surrounding text.
#[derive(Debug)]
pub struct Lanes(BTreeSet<u16>);

impl Lanes {
    pub fn new(members: impl IntoIterator<Item = u16>) -> Lanes {
        Lanes(members.into_iter().collect())
    }

    pub fn width(&self) -> usize {
        LANE * self.0.len()
    }

    /// A row with the members' ids.
    pub fn heads(&self) -> String {
        let head = |id: &u16| {
            format!(r#"<text x="{}" y="12" text-anchor="middle">{id}</text>"#, self.x(*id))
        };
        self.0.iter().map(head).collect()
    }

    /// The members' lines, down to the end of the picture.
    pub fn lines(&self, top: usize) -> String {
        let line = |id: &u16| {
            let x = self.x(*id);
            format!(r#"<line x1="{x}" x2="{x}" y1="{top}" y2="100%" stroke="silver"/>"#)
        };
        self.0.iter().map(line).collect()
    }

    /// The arrow of the row that begins at `top`.
    pub fn arrow(&self, from: u16, to: u16, top: usize) -> String {
        let back = if from < to { -7 } else { 7 };
        let path = format!("M{} {}H{}m0 0l{back} -3v6z", self.x(from), top + ROW / 2, self.x(to));
        format!(r#"<path d="{path}" stroke="currentColor" fill="currentColor"/>"#)
    }

    fn x(&self, id: u16) -> usize {
        LANE / 2 + LANE * self.0.range(..id).count()
    }
}

/// A whole file.
pub fn svg(lines: &[Line]) -> String {
    let messages = lines.iter().filter(|line| !line.is_mark());
    let lanes = Lanes::new(messages.flat_map(|line| [line.from, line.to]));
    let mut body = lanes.lines(0);
    let mut width = lanes.width();
    let mut top = 0;
    for (index, line) in lines.iter().enumerate() {
        if index % ROWS_BETWEEN_HEADS == 0 {
            body += &band(top, "whitesmoke");
            body += &format!("<g transform=\"translate(0 {})\">{}</g>\n", top + 2, lanes.heads());
            top += ROW;
        }
        let summary = String::from_iter(line.summary().chars().take(SUMMARY_CHARS_MAX));
        let text = if line.is_mark() {
            body += &band(top, "khaki");
            format!("{} {summary}", line.clock())
        } else {
            body += &lanes.arrow(line.from, line.to, top);
            format!("{} {} -> {} {summary}", line.clock(), line.from, line.to)
        };
        width = width.max(lanes.width() + CHARACTER * text.chars().count());
        let text = text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
        body += &format!("<text x=\"{}\" y=\"{}\">{text}</text>\n", lanes.width(), top + 14);
        top += ROW;
    }
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width}\" height=\"{}\" \
         font-family=\"monospace\" font-size=\"12\">\n\
         <rect width=\"100%\" height=\"100%\" fill=\"white\"/>\n{body}</svg>\n",
        top.max(ROW),
    )
}

/// A mark at the first LEADERINFO of each epoch. `lines` must be those of all members.
pub fn new_leaders(lines: &[Line]) -> Vec<Line> {
    let mut epoch = None;
    let firsts = lines
        .iter()
        .filter(|line| line.new_epoch().is_some_and(|new| epoch.replace(new) != Some(new)));
    firsts.map(|line| Line::mark(line.time, format!("server {} leads", line.from))).collect()
}

fn band(top: usize, colour: &str) -> String {
    format!(r#"<rect y="{top}" width="100%" height="{ROW}" fill="{colour}"/>"#)
}
