//! The exchange of SASL for callers with sockets of their own, such as the load generator.

use super::raw::{Reply, SASL_XID, request_frame};
use super::sasl::next_request;
use super::{ClientError, Endpoint};
use crate::jute::Jute;
use crate::proto::OpCode;
use crate::proto::messages::{AUTH_XID, AuthPacket, GetSaslRequest, SetSaslResponse};
use crate::sasl::SaslClient;

/// The exchange of one session: SASL, and then the endpoint's other credentials.
pub struct SaslExchange {
    /// `None` when it is over.
    client: Option<Box<dyn SaslClient>>,
    auth: Option<AuthPacket>,
}

impl SaslExchange {
    /// An exchange that has not begun; `None` if the endpoint has no credentials.
    pub fn new(server: &Endpoint) -> Result<Option<SaslExchange>, ClientError> {
        let client = server.login().map(|(login, service)| login.client(&service)).transpose()?;
        let auth = server.auth_packet();
        Ok((client.is_some() || auth.is_some()).then_some(SaslExchange { client, auth }))
    }

    /// The first frame to send, after the answer to the connect request. May ask the KDC.
    pub fn begin(&mut self) -> Result<Option<Vec<u8>>, ClientError> {
        self.next_frame(Some(b""))
    }

    /// Takes the server's answer, without its length, and returns the next frame to send. `None`: the
    /// session is authenticated.
    pub fn answer(&mut self, payload: &[u8]) -> Result<Option<Vec<u8>>, ClientError> {
        let reply = Reply::parse(payload)?;
        if self.client.is_none() && reply.header.xid == AUTH_XID {
            return ClientError::check(reply.header.err).map(|()| None);
        }
        if reply.header.xid != SASL_XID {
            return Err(ClientError::BadReply(format!("xid {} in SASL", reply.header.xid)));
        }
        let answer: SetSaslResponse = reply.decode()?;
        self.next_frame(answer.token.as_deref())
    }

    fn next_frame(&mut self, challenge: Option<&[u8]>) -> Result<Option<Vec<u8>>, ClientError> {
        if let Some(client) = &mut self.client
            && let Some(request) = next_request(&mut **client, challenge)?
        {
            return Ok(Some(framed(&request)));
        }
        self.client = None;
        Ok(self
            .auth
            .take()
            .map(|it| request_frame(AUTH_XID, OpCode::Auth.as_i32(), &it.to_bytes())))
    }
}

fn framed(request: &GetSaslRequest) -> Vec<u8> {
    request_frame(SASL_XID, OpCode::Sasl.as_i32(), &request.to_bytes())
}
