//! The groups for the key exchange. `ring` has all of them but P-521.

use openssl::bn::BigNumContext;
use openssl::derive::Deriver;
use openssl::ec::{EcGroup, EcKey, EcPoint, PointConversionForm};
use openssl::error::ErrorStack;
use openssl::nid::Nid;
use openssl::pkey::{PKey, Private};
use rustls::crypto::ring::kx_group::{SECP256R1, SECP384R1, X25519};
use rustls::crypto::{ActiveKeyExchange, SharedSecret, SupportedKxGroup};
use rustls::{Error, NamedGroup, PeerMisbehaved};

/// A server offers only these to a client that has one of them. `rustls` would prefer a larger group
/// to the one for which the client has sent a key, which costs a round trip and much time.
pub(super) static FAST_GROUPS: [&dyn SupportedKxGroup; 2] = [X25519, SECP256R1];
/// A client offers all: in TLS 1.2 the list also limits the curve of the server's certificate.
pub(super) static ALL_GROUPS: [&dyn SupportedKxGroup; 4] = [X25519, SECP256R1, SECP384R1, &P521];

/// The first byte of the only form of a point that TLS allows.
const UNCOMPRESSED: u8 = 4;

#[derive(Debug)]
struct P521;

impl SupportedKxGroup for P521 {
    fn start(&self) -> Result<Box<dyn ActiveKeyExchange>, Error> {
        let start = || {
            let (group, mut numbers) =
                (EcGroup::from_curve_name(Nid::SECP521R1)?, BigNumContext::new()?);
            let key = EcKey::generate(&group)?;
            let form = PointConversionForm::UNCOMPRESSED;
            let public = key.public_key().to_bytes(&group, form, &mut numbers)?;
            Ok(Exchange { group, key: PKey::from_ec_key(key)?, public })
        };
        Ok(Box::new(start().map_err(|error: ErrorStack| Error::General(error.to_string()))?))
    }

    fn name(&self) -> NamedGroup {
        NamedGroup::secp521r1
    }
}

struct Exchange {
    group: EcGroup,
    key: PKey<Private>,
    public: Vec<u8>,
}

impl ActiveKeyExchange for Exchange {
    fn complete(self: Box<Self>, peer: &[u8]) -> Result<SharedSecret, Error> {
        let derive = || {
            // This refuses a point that is not on the curve.
            let point = EcPoint::from_bytes(&self.group, peer, &mut *BigNumContext::new()?)?;
            let peer = PKey::from_ec_key(EcKey::from_public_key(&self.group, &point)?)?;
            let mut deriver = Deriver::new(&self.key)?;
            deriver.set_peer(&peer)?;
            deriver.derive_to_vec()
        };
        let secret = (peer.first() == Some(&UNCOMPRESSED)).then(derive).and_then(Result::ok);
        Ok(secret.ok_or(PeerMisbehaved::InvalidKeyShare)?.as_slice().into())
    }

    fn pub_key(&self) -> &[u8] {
        &self.public
    }

    fn group(&self) -> NamedGroup {
        NamedGroup::secp521r1
    }
}
