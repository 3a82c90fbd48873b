//! Reads bytes as named fields.

use super::message::{Field, Value};
use crate::jute::{Input, JuteError};
use crate::proto::{OpCode, SessionId, Zxid};

/// The encoding and the meaning of a field.
#[derive(Debug, Clone, Copy)]
pub(super) enum Type {
    Byte,
    Int,
    Long,
    Zxid,
    Session,
    Time,
    Digest,
    Operation,
    Text,
    Private,
}

/// Fields in their order on the wire.
pub(super) type Layout = [(&'static str, Type)];

/// Appends the fields of `layout`, up to the first that is incomplete.
pub(super) fn read(
    input: &mut Input<'_>,
    layout: &Layout,
    fields: &mut Vec<Field>,
) -> Result<(), JuteError> {
    for (name, kind) in layout {
        let mut ahead = *input;
        fields.push((name, read_value(&mut ahead, *kind)?));
        *input = ahead;
    }
    Ok(())
}

/// As [`read`], for fields that a sender may leave out.
pub(super) fn read_present(input: &mut Input<'_>, layout: &Layout, fields: &mut Vec<Field>) {
    let _ = read(input, layout, fields); // The bytes of an incomplete field stay in `input`.
}

/// Appends the unread bytes as a private field, if there are any.
pub(super) fn read_rest(input: &mut Input<'_>, name: &'static str, fields: &mut Vec<Field>) {
    if !input.is_empty() {
        fields.push((name, Value::Private(take_rest(input).to_vec())));
    }
}

pub(super) fn take_rest<'a>(input: &mut Input<'a>) -> &'a [u8] {
    std::mem::replace(input, Input::unbounded(&[])).rest()
}

/// The bytes that were read between two positions of one input.
pub(super) fn between(start: Input<'_>, end: Input<'_>) -> Value {
    let length = start.rest().len() - end.rest().len();
    Value::Private(start.rest().split_at(length).0.to_vec())
}

/// Bytes that should be UTF-8.
pub(super) fn text(bytes: &[u8]) -> Value {
    match str::from_utf8(bytes) {
        Ok(text) => Value::Text(text.to_owned()),
        Err(_) => Value::Text(bytes.escape_ascii().to_string()),
    }
}

fn read_value(input: &mut Input<'_>, kind: Type) -> Result<Value, JuteError> {
    Ok(match kind {
        Type::Byte => Value::Number(input.read_u8()?.into()),
        Type::Int => Value::Number(input.read_i32()?.into()),
        Type::Long => Value::Number(input.read_i64()?),
        Type::Zxid => Value::Zxid(Zxid(input.read_i64()?)),
        Type::Session => Value::Session(SessionId(input.read_i64()?)),
        Type::Time => Value::Time(input.read_i64()?),
        Type::Digest => Value::Digest(input.read_i64()?),
        Type::Operation => {
            let number = input.read_i32()?;
            let name = OpCode::from_i32(number).map(|op| op.name().to_owned());
            name.map_or(Value::Number(number.into()), Value::Text)
        }
        Type::Text => input.read_bytes()?.map_or(Value::Null, text),
        Type::Private => input.read_bytes()?.map(Vec::from).map_or(Value::Null, Value::Private),
    })
}
