//! The whole terminal, for a view that is drawn again and again.

use std::io::{self, Write};
use std::time::Duration;

use crossterm::event::{self, Event, KeyCode, KeyModifiers};
use crossterm::style::Print;
use crossterm::terminal::{self, Clear, ClearType};
use crossterm::{cursor, execute, queue};
use unicode_width::UnicodeWidthStr;

/// Dropping it gives the terminal back as it was.
pub(super) struct Screen(());

impl Screen {
    pub(super) fn enter() -> io::Result<Screen> {
        terminal::enable_raw_mode()?;
        let screen = Screen(());
        execute!(
            io::stdout(),
            terminal::EnterAlternateScreen,
            terminal::DisableLineWrap,
            cursor::Hide
        )?;
        Ok(screen)
    }

    /// The number of lines.
    pub(super) fn height(&self) -> usize {
        terminal::size().ok().filter(|(_, lines)| *lines > 0).map_or(24, |(_, lines)| lines.into())
    }

    /// The number of columns, without the last: clearing the rest of the screen would erase that one.
    pub(super) fn width(&self) -> usize {
        terminal::size()
            .ok()
            .and_then(|(columns, _)| columns.checked_sub(1))
            .map_or(79, usize::from)
    }

    /// Shows as much of the lines as fits. They must have no control characters.
    pub(super) fn draw(&self, lines: &[String]) -> io::Result<()> {
        let (mut frame, width) = (Vec::new(), self.width());
        for (at, line) in (0..=u16::MAX).zip(lines.iter().take(self.height())) {
            let line = cut(line, width);
            queue!(frame, cursor::MoveTo(0, at), Clear(ClearType::CurrentLine), Print(line))?;
        }
        queue!(frame, Clear(ClearType::FromCursorDown))?;
        io::stdout().write_all(&frame).and_then(|()| io::stdout().flush())
    }

    /// Waits for a key. Ctrl-C and Escape count as `q`, and any other event as a blank.
    pub(super) fn key(&self, timeout: Duration) -> io::Result<Option<char>> {
        if !event::poll(timeout)? {
            return Ok(None);
        }
        let Event::Key(key) = event::read()? else { return Ok(Some(' ')) };
        Ok(Some(match key.code {
            KeyCode::Char('c') if key.modifiers.contains(KeyModifiers::CONTROL) => 'q',
            KeyCode::Esc => 'q',
            code => code.as_char().unwrap_or(' ').to_ascii_lowercase(),
        }))
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        // The terminal may be gone.
        let _ = execute!(
            io::stdout(),
            cursor::Show,
            terminal::EnableLineWrap,
            terminal::LeaveAlternateScreen
        );
        let _ = terminal::disable_raw_mode();
    }
}

/// Breaks a sentence at blanks, so that its end is not lost.
pub(super) fn wrapped(text: &str, width: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split(' ') {
        match lines.last_mut() {
            Some(line) if line.width() + word.width() < width => line.extend([" ", word]),
            Some(_) => lines.push(format!("  {word}")),
            None => lines.push(word.to_owned()),
        }
    }
    lines
}

/// Marks the cut, because the beginning of a name looks like another name.
fn cut(line: &str, width: usize) -> String {
    if line.width() <= width {
        return line.to_owned();
    }
    let starts = line.char_indices().map(|(at, _)| &line[..at]);
    format!("{}…", starts.take_while(|start| start.width() < width).last().unwrap_or_default())
}
