//! A YAML document as a tree of JSON values, whose scalars are texts or null. Pure.
//!
//! The tree is built from the parser's events, to do as Java's SnakeYAML does: the last of two equal
//! keys counts, `<<` merges mappings, and aliases cannot make a small file use much memory.

use std::collections::BTreeMap;

use saphyr_parser::{Event, Parser, ScalarStyle, StrInput};
use serde_json::{Map, Value};

const DEPTH_MAX: usize = 32;
/// The limit of the tree, with the copies for anchors and aliases.
const BYTES_MAX: usize = 8 << 20;
/// As in SnakeYAML. With [`DEPTH_MAX`] it limits the depth of the tree.
const COLLECTION_ALIASES_MAX: usize = 50;
/// Each line that must be indented costs one pass over the text.
const INDENTED_LINES_MAX: usize = 200;

/// The document of `text`; null if there is none.
pub(super) fn parse(text: &str) -> Result<Value, String> {
    let text = indent_flow_lines(text);
    let parser = Parser::new_from_str(&text);
    let mut loader = Loader { parser, anchors: BTreeMap::new(), bytes: 0, collection_aliases: 0 };
    let document = loader.node(0)?.unwrap_or(Value::Null);
    match loader.node(0)? {
        None => Ok(document),
        Some(_) => Err("more than one YAML document".to_owned()),
    }
}

/// SnakeYAML takes any indentation between brackets, and people put a `]` right below its key.
/// YAML 1.2 forbids that, so the lines that the parser objects to are moved to the right.
fn indent_flow_lines(text: &str) -> String {
    let mut text = text.to_owned();
    for _ in 0..INDENTED_LINES_MAX {
        let error = Parser::new_from_str(&text).find_map(Result::err);
        let in_brackets = ["invalid indentation", "invalid indentation in flow construct"];
        let Some(error) = error.filter(|error| in_brackets.contains(&error.info())) else { break };
        let before = text.split_inclusive('\n').take(error.marker().line().saturating_sub(1));
        let start = before.map(str::len).sum();
        text.insert_str(start, "        ");
    }
    text
}

struct Loader<'a> {
    parser: Parser<'a, StrInput<'a>>,
    /// The values with their sizes.
    anchors: BTreeMap<usize, (Value, usize)>,
    bytes: usize,
    collection_aliases: usize,
}

impl Loader<'_> {
    /// The next node; `None` at the end of a collection or of the text.
    fn node(&mut self, depth: usize) -> Result<Option<Value>, String> {
        if depth > DEPTH_MAX
            || self.bytes > BYTES_MAX
            || self.collection_aliases > COLLECTION_ALIASES_MAX
        {
            return Err("too large, or too deeply nested".to_owned());
        }
        let Some(event) = self.parser.next() else { return Ok(None) };
        let bytes_before = self.bytes;
        self.bytes += size_of::<Value>();
        let (value, anchor) = match event.map_err(|error| error.to_string())?.0 {
            Event::Scalar(text, style, anchor, _) => {
                self.bytes += text.len();
                let is_null = style == ScalarStyle::Plain && ["", "~", "null"].contains(&&*text);
                (if is_null { Value::Null } else { Value::from(&*text) }, anchor)
            }
            Event::SequenceStart(anchor, _) => (Value::Array(self.nodes(depth + 1)?), anchor),
            Event::MappingStart(anchor, _) => (mapping(self.nodes(depth + 1)?)?, anchor),
            Event::Alias(anchor) => {
                let (value, bytes) = self.anchors.get(&anchor).ok_or("an alias names itself")?;
                self.bytes += bytes;
                self.collection_aliases += usize::from(value.is_array() || value.is_object());
                return Ok(Some(value.clone()));
            }
            Event::SequenceEnd | Event::MappingEnd | Event::StreamEnd => return Ok(None),
            Event::Nothing | Event::StreamStart | Event::DocumentStart(_) | Event::DocumentEnd => {
                return self.node(depth);
            }
        };
        if anchor != 0 {
            let bytes = self.bytes - bytes_before;
            self.bytes += bytes;
            self.anchors.insert(anchor, (value.clone(), bytes));
        }
        Ok(Some(value))
    }

    fn nodes(&mut self, depth: usize) -> Result<Vec<Value>, String> {
        std::iter::from_fn(|| self.node(depth).transpose()).collect()
    }
}

/// `nodes` are keys and values in turn.
fn mapping(nodes: Vec<Value>) -> Result<Value, String> {
    let (mut nodes, mut map) = (nodes.into_iter(), Map::new());
    while let (Some(key), Some(value)) = (nodes.next(), nodes.next()) {
        map.insert(key.as_str().ok_or("a key is no text")?.to_owned(), value);
    }
    let merged = match map.remove("<<") {
        Some(Value::Array(several)) => several,
        one => Vec::from_iter(one),
    };
    for (key, value) in merged.iter().filter_map(Value::as_object).flatten() {
        map.entry(key).or_insert_with(|| value.clone());
    }
    Ok(Value::Object(map))
}
