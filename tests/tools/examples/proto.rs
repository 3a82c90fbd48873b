//! Decodes a client's request, as a proxy would.

use zabkeeper::jute::{Input, Jute, JuteError};
use zabkeeper::proto::OpCode;
use zabkeeper::proto::messages::{GetDataRequest, RequestHeader};

pub fn example() -> Result<(), JuteError> {
    // The frame without its length: the xid, the operation, the path and the watch flag.
    let mut input = Input::unbounded(b"\0\0\0\x07\0\0\0\x04\0\0\0\x04/app\x01");

    let header = RequestHeader::decode(&mut input)?;
    assert_eq!(header, RequestHeader { xid: 7, op: OpCode::GetData.as_i32() });

    let request = GetDataRequest::decode(&mut input)?;
    assert_eq!(request, GetDataRequest { path: "/app".to_owned(), watch: true });
    Ok(())
}
