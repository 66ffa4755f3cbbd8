//! Certificates of members.

use std::time::Duration;

use kogge_gossip::{KEY, Name};
use rustls::pki_types::CertificateDer;
use x509_parser::prelude::{FromDer as _, GeneralName, X509Certificate};

/// The subject of a member's certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PeerIdentity {
    pub name: Name,
    pub key: [u8; KEY],
}

/// Returns the name and key on a certificate. `None` unless it has exactly one name, a member's.
pub(crate) fn peer_identity(certificate: &CertificateDer<'_>) -> Option<PeerIdentity> {
    let (_, certificate) = X509Certificate::from_der(certificate).ok()?;
    let names = certificate.subject_alternative_name().ok()??;
    let [GeneralName::DNSName(name)] = &names.value.general_names[..] else { return None };
    let key = certificate.public_key().subject_public_key.data.as_ref().try_into().ok()?;
    Some(PeerIdentity { name: Name::new(name)?, key })
}

/// Returns a certificate's expiry, since the Unix epoch.
pub(crate) fn expires(certificate: &CertificateDer<'_>) -> Option<Duration> {
    let (_, certificate) = X509Certificate::from_der(certificate).ok()?;
    u64::try_from(certificate.validity().not_after.timestamp()).ok().map(Duration::from_secs)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Authority, Identity};
    use jiff::Timestamp;
    use proptest::prelude::*;

    #[test]
    fn a_certificate_has_a_members_name_and_key() {
        let made = identity();
        let expected = PeerIdentity { name: made.name, key: made.key.public() };
        assert_eq!(peer_identity(&made.issued.certificate.into()), Some(expected));
    }

    fn identity() -> Identity {
        let at = Timestamp::UNIX_EPOCH;
        let name = Name::new("eu").expect("a name");
        let made = Authority::create("fleet", at);
        made.and_then(|it| it.create_identity(&name, &[7; 16], kogge_model::CERTIFICATE_GRACE, at))
            .expect("an identity")
    }

    proptest! {
        #[test]
        fn any_bytes_are_a_certificate_or_are_none(
            bytes in prop::collection::vec(any::<u8>(), 0..600),
            changes in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..4),
            ends in any::<prop::sample::Index>(),
        ) {
            let mut changed = identity().issued.certificate;
            for (at, byte) in changes {
                *at.get_mut(&mut changed) = byte;
            }
            changed.truncate(1 + ends.index(changed.len()));
            for bytes in [bytes, changed] {
                let certificate = CertificateDer::from(bytes);
                let _ = (peer_identity(&certificate), expires(&certificate));
            }
        }
    }
}
