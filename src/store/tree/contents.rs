//! `Contents`: the names and data of nodes.
//!
//! Most nodes have a short name and little data. Both lie together in a [`ByteStore`], without an
//! allocation of their own. Long data stays in the buffer of the transaction that brought it, and
//! replies send it from there.

use std::sync::Arc;

use super::byte_store::{ByteStore, STRING_BYTES_MAX, SlotAddress};
use super::slabs::{NONE, Pool};
use crate::jute::Buffer;

/// The bytes in front of a short name: its length, and the number of unused bytes after the data.
const HEAD_BYTES: usize = 2;
/// The number of unused bytes that means "the data is null".
const NULL: u8 = u8::MAX;
/// Marks the numbers of long contents.
const LONG: u32 = 1 << 31;
/// The allocator's share of a long content.
const LONG_EXTRA_BYTES: usize = 32;

/// The place of a node's name and data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ContentId(u32);

impl ContentId {
    /// No content. Its name is empty, and its data is null.
    pub(super) const NONE: ContentId = ContentId(NONE);

    #[inline]
    fn short(self) -> Option<SlotAddress> {
        (self.0 & LONG == 0).then_some(SlotAddress(self.0))
    }
}

/// The data of a node.
#[derive(Debug, Clone, Copy)]
pub(super) enum Data<'a> {
    /// Null, which is not the same as empty.
    Null,
    /// Bytes that nobody else uses.
    Own(&'a [u8]),
    /// Bytes in a shared buffer.
    Shared(&'a Arc<[u8]>),
}

impl<'a> Data<'a> {
    #[inline]
    pub(super) fn bytes(self) -> Option<&'a [u8]> {
        match self {
            Data::Null => None,
            Data::Own(bytes) => Some(bytes),
            Data::Shared(buffer) => Some(buffer),
        }
    }

    /// The length; 0 for null.
    pub(super) fn len(self) -> usize {
        self.bytes().map_or(0, <[u8]>::len)
    }

    /// The data as a buffer. Copies it, unless it is shared already.
    pub(super) fn to_buffer(self) -> Buffer {
        match self {
            Data::Null => None,
            Data::Own(bytes) => Some(Arc::from(bytes)),
            Data::Shared(buffer) => Some(Arc::clone(buffer)),
        }
    }
}

impl<'a> From<&'a Buffer> for Data<'a> {
    fn from(buffer: &'a Buffer) -> Self {
        buffer.as_ref().map_or(Data::Null, Data::Shared)
    }
}

impl<'a> From<Option<&'a [u8]>> for Data<'a> {
    fn from(bytes: Option<&'a [u8]>) -> Self {
        bytes.map_or(Data::Null, Data::Own)
    }
}

/// A content that is too long for the [`ByteStore`].
#[derive(Debug, Default)]
struct Long {
    name: Box<[u8]>,
    data: Buffer,
}

impl Long {
    fn bytes(&self) -> usize {
        self.name.len() + Data::from(&self.data).len() + LONG_EXTRA_BYTES
    }
}

/// The names and data of all nodes.
#[derive(Debug, Default)]
pub(super) struct Contents {
    short: ByteStore,
    long: Pool<Long>,
    /// The bytes of all long names and data.
    long_bytes: usize,
}

impl Contents {
    /// Stores a name with data.
    pub(super) fn insert(&mut self, name: &[u8], data: Data<'_>) -> ContentId {
        if let Some(length) = short_length(name, data)
            && let Some(place) = self.short.insert(length)
        {
            write(self.short.get_mut(place), name, data);
            return ContentId(place.0);
        }
        let long = Long { name: name.into(), data: data.to_buffer() };
        self.long_bytes += long.bytes();
        ContentId(self.long.insert(long) | LONG)
    }

    #[inline]
    pub(super) fn name(&self, id: ContentId) -> &[u8] {
        match id.short() {
            Some(place) => read_name(self.short.get(place)),
            None => self.long.get(id.0 & !LONG).map_or(&[], |long| &*long.name),
        }
    }

    #[inline]
    pub(super) fn data(&self, id: ContentId) -> Data<'_> {
        match id.short() {
            Some(place) => read_data(self.short.get(place)),
            None => self.long.get(id.0 & !LONG).map_or(Data::Null, |long| (&long.data).into()),
        }
    }

    /// Replaces the data. The content may get another place, which is returned.
    #[expect(clippy::expect_used, reason = "freed nodes get no data")]
    pub(super) fn set_data(&mut self, id: ContentId, data: Data<'_>) -> ContentId {
        let Some(place) = id.short() else {
            let long = self.long.get_mut(id.0 & !LONG).expect("a content that was removed");
            if short_length(&long.name, data).is_none() {
                self.long_bytes -= long.bytes();
                long.data = data.to_buffer();
                self.long_bytes += long.bytes();
                return id;
            }
            let name = std::mem::take(&mut long.name);
            self.long_bytes -= name.len();
            self.remove(id);
            return self.insert(&name, data);
        };
        let slot = self.short.get_mut(place);
        let name_length = read_name(slot).len();
        let length = HEAD_BYTES + name_length + data.len();
        if ByteStore::rounded(length) == slot.len() {
            write_data(slot, name_length, data);
            return id;
        }
        let mut name = [0; STRING_BYTES_MAX];
        let (name, _) = name.split_at_mut(name_length);
        name.copy_from_slice(read_name(slot));
        self.remove(id);
        self.insert(name, data)
    }

    /// Removes a content. Call this once for each.
    pub(super) fn remove(&mut self, id: ContentId) {
        match id.short() {
            Some(place) => self.short.remove(place),
            None if id == ContentId::NONE => {}
            None => self.long_bytes -= self.long.remove(id.0 & !LONG).bytes(),
        }
    }

    /// About the number of bytes in memory.
    pub(super) fn memory_bytes(&self) -> usize {
        self.short.memory_bytes() + self.long.memory_bytes() + self.long_bytes
    }
}

/// The length of a content in the [`ByteStore`]; `None` if it is too long.
fn short_length(name: &[u8], data: Data<'_>) -> Option<usize> {
    let length = HEAD_BYTES + name.len() + data.len();
    (length <= STRING_BYTES_MAX && name.len() <= usize::from(u8::MAX)).then_some(length)
}

/// | length of the name | number of unused bytes | name | data | unused bytes |
#[expect(clippy::indexing_slicing, reason = "the slot was chosen for this name and data")]
fn write(slot: &mut [u8], name: &[u8], data: Data<'_>) {
    slot[0] = name.len() as u8;
    slot[HEAD_BYTES..][..name.len()].copy_from_slice(name);
    write_data(slot, name.len(), data);
}

#[expect(clippy::indexing_slicing, reason = "the slot was chosen for this name and data")]
fn write_data(slot: &mut [u8], name_length: usize, data: Data<'_>) {
    let Some(bytes) = data.bytes() else {
        slot[1] = NULL;
        return;
    };
    let (place, unused) = slot[HEAD_BYTES + name_length..].split_at_mut(bytes.len());
    place.copy_from_slice(bytes);
    slot[1] = unused.len() as u8;
}

#[inline]
#[expect(clippy::indexing_slicing, reason = "`write` has filled the slot")]
fn read_name(slot: &[u8]) -> &[u8] {
    &slot[HEAD_BYTES..][..usize::from(slot[0])]
}

#[inline]
#[expect(clippy::indexing_slicing, reason = "`write` has filled the slot")]
fn read_data(slot: &[u8]) -> Data<'_> {
    match slot[1] {
        NULL => Data::Null,
        unused => {
            Data::Own(&slot[HEAD_BYTES + usize::from(slot[0])..slot.len() - usize::from(unused)])
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_content_may_become_any_other() {
        let lengths = [0, 1, 5, 6, 7, 100, 253, 254, 255, 256, 504, 509, 510, 511, 5000];
        let names = lengths.map(|length| vec![b'n'; length]);
        let datas: Vec<Option<Vec<u8>>> =
            lengths.into_iter().map(|length| Some(vec![b'd'; length])).chain([None]).collect();
        let mut contents = Contents::default();
        for name in &names {
            for first in &datas {
                for second in &datas {
                    let id = contents.insert(name, first.as_deref().into());
                    assert!(contents.name(id) == name);
                    assert!(contents.data(id).bytes() == first.as_deref());
                    let id = contents.set_data(id, second.as_deref().into());
                    assert!(contents.name(id) == name);
                    assert!(contents.data(id).bytes() == second.as_deref());
                    contents.remove(id);
                }
            }
        }
        assert_eq!(contents.long_bytes, 0);
    }

    #[test]
    fn long_data_is_shared_and_short_data_is_not() {
        let mut contents = Contents::default();
        let buffer = |length| Some(Arc::from(vec![7; length]));
        let (short, long) = (buffer(100), buffer(5000));
        let id = contents.insert(b"a", Data::from(&short));
        assert!(!Arc::ptr_eq(&contents.data(id).to_buffer().unwrap(), short.as_ref().unwrap()));
        let id = contents.set_data(id, Data::from(&long));
        assert!(Arc::ptr_eq(&contents.data(id).to_buffer().unwrap(), long.as_ref().unwrap()));
    }

    #[test]
    fn no_content_is_an_empty_name_and_null() {
        let mut contents = Contents::default();
        contents.remove(ContentId::NONE);
        assert!(contents.name(ContentId::NONE).is_empty());
        assert!(contents.data(ContentId::NONE).bytes().is_none());
    }
}
