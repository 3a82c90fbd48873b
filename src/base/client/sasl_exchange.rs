//! The exchange of SASL for callers with sockets of their own, such as the load generator.

use super::raw::{Reply, SASL_XID, request_frame};
use super::sasl::next_request;
use super::{ClientError, Endpoint};
use crate::jute::Jute;
use crate::proto::OpCode;
use crate::proto::messages::{GetSaslRequest, SetSaslResponse};
use crate::sasl::SaslClient;

/// The exchange of one session.
pub struct SaslExchange(Box<dyn SaslClient>);

impl SaslExchange {
    /// An exchange that has not begun; `None` if the endpoint has no credentials.
    pub fn new(server: &Endpoint) -> Result<Option<SaslExchange>, ClientError> {
        let Some((login, service)) = server.login() else { return Ok(None) };
        Ok(Some(SaslExchange(login.client(&service)?)))
    }

    /// The first frame to send, after the answer to the connect request. May ask the KDC.
    pub fn begin(&mut self) -> Result<Option<Vec<u8>>, ClientError> {
        Ok(next_request(&mut *self.0, Some(b""))?.map(|request| framed(&request)))
    }

    /// Takes the server's answer, without its length, and returns the next frame to send. `None`: the
    /// session is authenticated.
    pub fn answer(&mut self, payload: &[u8]) -> Result<Option<Vec<u8>>, ClientError> {
        let reply = Reply::parse(payload)?;
        if reply.header.xid != SASL_XID {
            return Err(ClientError::BadReply(format!("xid {} in SASL", reply.header.xid)));
        }
        let answer: SetSaslResponse = reply.decode()?;
        Ok(next_request(&mut *self.0, answer.token.as_deref())?.map(|request| framed(&request)))
    }
}

fn framed(request: &GetSaslRequest) -> Vec<u8> {
    request_frame(SASL_XID, OpCode::Sasl.as_i32(), &request.to_bytes())
}
