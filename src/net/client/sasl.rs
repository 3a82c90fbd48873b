//! The exchange of SASL in a session (`ZooKeeperSaslClient`).

use super::ClientError;
use crate::proto::messages::{GetSaslRequest, SetSaslResponse};
use crate::sasl::{SaslClient, SaslError};

/// Proves the client's identity to the server. `ask` sends a request and returns the answer.
pub(super) fn exchange(
    client: &mut dyn SaslClient,
    mut ask: impl FnMut(&GetSaslRequest) -> Result<SetSaslResponse, ClientError>,
) -> Result<(), ClientError> {
    let mut request = next_request(client, Some(b""))?;
    while let Some(sent) = request {
        request = next_request(client, ask(&sent)?.token.as_deref())?;
    }
    Ok(())
}

/// The request that answers the server's `challenge`, which is empty at the start. `None`: the
/// exchange has succeeded.
pub(super) fn next_request(
    client: &mut dyn SaslClient,
    challenge: Option<&[u8]>,
) -> Result<Option<GetSaslRequest>, ClientError> {
    let token = match challenge {
        Some(challenge) => client.evaluate(challenge)?,
        None => None,
    };
    match token {
        Some(token) => Ok(Some(GetSaslRequest { token: Some(token.into()) })),
        None if client.is_complete() => Ok(None),
        None => Err(SaslError::refused("the server has no SASL for clients").into()),
    }
}
