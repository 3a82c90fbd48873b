//! Classifies the frames of a client without a thread: the one list of the requests that the thread
//! that listens to parked connections may handle itself.
//!
//! | request | nothing of the client in flight | something in flight |
//! |---|---|---|
//! | ping, getData, exists | answered | into the chain |
//! | getChildren, getChildren2 | answered | needs a worker |
//! | a write other than reconfig and deleteContainer | into the chain | into the chain |
//! | closeSession, if nothing follows | into the chain | into the chain |
//! | any other | needs a worker | needs a worker |

use crate::cnxn::reader::frame::split_frame;
use crate::proto::OpCode;

/// What the listening thread does with a quick request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Route {
    /// It answers it from the tree.
    Answer,
    /// It puts it into the chain. From then on the client has something in flight.
    Chain,
}

/// A request that needs no worker.
#[derive(Debug, Clone, Copy)]
pub struct QuickRequest<'a> {
    /// Where it goes.
    pub route: Route,
    /// The client's number for it.
    pub xid: i32,
    /// The operation, as on the wire.
    pub op: i32,
    /// The undecoded body.
    pub body: &'a [u8],
    /// The bytes after its frame.
    pub tail: &'a [u8],
}

/// The first frame of `bytes`, if it is a whole, quick request. `is_in_flight`: an earlier request
/// of the client is in the chain, and must be answered first.
#[inline]
pub fn classify(bytes: &[u8], is_in_flight: bool) -> Option<QuickRequest<'_>> {
    let (packet, tail) = split_frame(bytes)?;
    let (xid, rest) = packet.split_first_chunk()?;
    let (op, body) = rest.split_first_chunk()?;
    let (xid, op) = (i32::from_be_bytes(*xid), i32::from_be_bytes(*op));
    let route = match (OpCode::from_i32(op)?, is_in_flight) {
        (OpCode::Ping | OpCode::GetData | OpCode::Exists, false) => Route::Answer,
        (OpCode::Ping | OpCode::GetData | OpCode::Exists, true) => Route::Chain,
        // In the chain a listing needs space for its reply, and may have to wait for that.
        (OpCode::GetChildren | OpCode::GetChildren2, false) => Route::Answer,
        // A read after it would join it in the chain, and get no answer.
        (OpCode::CloseSession, _) => tail.is_empty().then_some(Route::Chain)?,
        // Only the server itself deletes containers.
        (OpCode::Reconfig | OpCode::DeleteContainer, _) => return None,
        (op, _) => op.is_change().then_some(Route::Chain)?,
    };
    Some(QuickRequest { route, xid, op, body, tail })
}

#[cfg(test)]
mod tests {
    use super::Route::{Answer, Chain};
    use super::*;

    fn frame(op: i32) -> Vec<u8> {
        [b"\0\0\0\x0c\0\0\0\x07", &op.to_be_bytes()[..], b"body"].concat()
    }

    #[test]
    fn every_operation_has_its_route() {
        for number in -200..200 {
            // With nothing in flight, and with something. A new operation must get its row here.
            let expected = OpCode::from_i32(number).map_or([None; 2], |op| match op {
                OpCode::Ping | OpCode::GetData | OpCode::Exists => [Some(Answer), Some(Chain)],
                OpCode::GetChildren | OpCode::GetChildren2 => [Some(Answer), None],
                OpCode::Create
                | OpCode::Create2
                | OpCode::CreateContainer
                | OpCode::CreateTtl
                | OpCode::Delete
                | OpCode::SetData
                | OpCode::SetAcl
                | OpCode::Multi
                | OpCode::CloseSession => [Some(Chain); 2],
                OpCode::Reconfig
                | OpCode::DeleteContainer
                | OpCode::GetAcl
                | OpCode::Sync
                | OpCode::CheckWatches
                | OpCode::RemoveWatches
                | OpCode::MultiRead
                | OpCode::SetWatches
                | OpCode::SetWatches2
                | OpCode::AddWatch
                | OpCode::GetEphemerals
                | OpCode::GetAllChildrenNumber
                | OpCode::WhoAmI
                | OpCode::Notification
                | OpCode::Check
                | OpCode::Auth
                | OpCode::Sasl
                | OpCode::Error
                | OpCode::CreateSession => [None; 2],
            });
            let bytes = frame(number);
            let route = |is_in_flight| classify(&bytes, is_in_flight).map(|quick| quick.route);
            assert_eq!([false, true].map(route), expected, "{number}");
        }
    }

    #[test]
    fn only_a_whole_frame_with_a_header_is_a_request() {
        let get = frame(OpCode::GetData.as_i32());
        let bytes = [&get[..], b"tail"].concat();
        let QuickRequest { xid, op, body, tail, .. } = classify(&bytes, false).unwrap();
        assert_eq!((xid, op, body, tail), (7, 4, &b"body"[..], &b"tail"[..]));
        assert!((0..get.len()).all(|length| classify(&get[..length], false).is_none()));
        assert!(
            classify(&[frame(OpCode::CloseSession.as_i32()), get.clone()].concat(), false)
                .is_none()
        );
        for length in [-1i32, 0, 7] {
            assert!(classify(&[&length.to_be_bytes(), &get[4..]].concat(), false).is_none());
        }
    }
}
