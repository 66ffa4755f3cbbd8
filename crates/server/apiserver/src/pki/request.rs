//! Certificate requests and their signing. The private key never leaves the requester.

use std::time::Duration;

use jiff::Timestamp;
use rcgen::{
    CertificateParams, CertificateSigningRequestParams, DnType, ExtendedKeyUsagePurpose, KeyPair,
    KeyUsagePurpose, SanType, date_time_ymd, string::Ia5String,
};
use sha2::{Digest as _, Sha256};
use x509_parser::{certificate::X509Certificate, extensions::GeneralName, prelude::FromDer as _};

use super::{Authority, PkiError};

/// The start of the validity before now, for clocks that are slow. A revocation derives the time of
/// issue from it.
pub(crate) const BACKDATED: Duration = Duration::from_mins(5);

/// The subject attribute with the user's uid, as Kubernetes defines it.
pub(crate) const USER_UID: &[u64] = &[1, 3, 6, 1, 4, 1, 57683, 2];

/// The subject of a certificate for both server and client authentication.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificateSubject {
    pub user: String,
    pub group: String,
    /// The uid of the user.
    pub uid: String,
    pub dns_name: String,
    pub uri: String,
}

/// A new private key and a certificate request for it, both PEM.
#[derive(Clone)]
pub struct KeyAndRequest {
    pub key_pem: String,
    pub request_pem: String,
}

/// Creates a key and a request to certify it as `user` in `group`.
pub fn request(user: &str, group: &str) -> Result<KeyAndRequest, PkiError> {
    let mut params = CertificateParams::new(Vec::new())?;
    params.distinguished_name.push(DnType::OrganizationName, group);
    params.distinguished_name.push(DnType::CommonName, user);
    let key = KeyPair::generate()?;
    let request_pem = params.serialize_request(&key)?.pem()?;
    Ok(KeyAndRequest { key_pem: key.serialize_pem(), request_pem })
}

/// The SHA-256 digest of a certificate's public key (SubjectPublicKeyInfo), in hex. Clients pin it.
pub fn key_id(certificate_pem: &str) -> Result<String, PkiError> {
    let (_, pem) = x509_parser::pem::parse_x509_pem(certificate_pem.as_bytes())
        .map_err(|_| PkiError::NotACertificate)?;
    let (_, certificate) =
        X509Certificate::from_der(&pem.contents).map_err(|_| PkiError::NotACertificate)?;
    Ok(digest(certificate.public_key().raw))
}

/// SHA-256, with two lower-case digits for each byte.
pub(crate) fn digest(bytes: &[u8]) -> String {
    let digits = Sha256::digest(bytes).into_iter().flat_map(|it| [it >> 4, it & 0xf]);
    digits.filter_map(|it| char::from_digit(it.into(), 16)).collect()
}

/// Information about a certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificateInfo {
    pub expires: Timestamp,
    /// The first URI among the alternative names.
    pub uri: Option<String>,
    pub is_authority: bool,
}

/// Parses the first certificate of a PEM text.
pub fn certificate_info(certificate_pem: &str) -> Result<CertificateInfo, PkiError> {
    let (_, pem) = x509_parser::pem::parse_x509_pem(certificate_pem.as_bytes())
        .map_err(|_| PkiError::NotACertificate)?;
    let (_, certificate) =
        X509Certificate::from_der(&pem.contents).map_err(|_| PkiError::NotACertificate)?;
    let expires = Timestamp::from_second(certificate.validity().not_after.timestamp())
        .map_err(|_| PkiError::NotACertificate)?;
    let uri = uris(&certificate).into_iter().next();
    let is_authority = certificate.is_ca();
    Ok(CertificateInfo { expires, uri, is_authority })
}

/// The URIs among the alternative names.
pub(crate) fn uris(certificate: &X509Certificate<'_>) -> Vec<String> {
    let names = certificate.subject_alternative_name().ok().flatten();
    let names = names.iter().flat_map(|it| &it.value.general_names);
    let uris = names.filter_map(|general_name| match general_name {
        GeneralName::URI(uri) => Some((*uri).to_owned()),
        _ => None,
    });
    uris.collect()
}

impl Authority {
    /// Signs a PEM certificate for `subject` and the key of a PEM request. Everything else in the
    /// request is ignored. A request without a valid signature by its key is refused.
    pub fn certify(
        &self,
        request_pem: &str,
        subject: &CertificateSubject,
        now: Timestamp,
        life: Duration,
    ) -> Result<String, PkiError> {
        let request = CertificateSigningRequestParams::from_pem(request_pem)?;
        let ia5 = |text: &str| Ia5String::try_from(text.to_owned());
        let mut params = CertificateParams::new(Vec::new())?;
        params.distinguished_name.push(DnType::OrganizationName, &subject.group);
        params.distinguished_name.push(DnType::CommonName, &subject.user);
        params.distinguished_name.push(DnType::CustomDnType(USER_UID.to_vec()), &subject.uid);
        params.subject_alt_names =
            vec![SanType::DnsName(ia5(&subject.dns_name)?), SanType::URI(ia5(&subject.uri)?)];
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        params.use_authority_key_identifier_extension = true;
        set_life(&mut params, now, life);
        Ok(params.signed_by(&request.public_key, &self.issuer()?)?.pem())
    }
}

pub(super) fn set_start(params: &mut CertificateParams, now: Timestamp) {
    let seconds = u64::try_from(now.as_second()).unwrap_or(0);
    params.not_before = date_time_ymd(1970, 1, 1) + Duration::from_secs(seconds) - BACKDATED;
}

pub(super) fn set_life(params: &mut CertificateParams, now: Timestamp, life: Duration) {
    set_start(params, now);
    params.not_after = params.not_before + BACKDATED + life;
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn damaged_request_never_certifies_another_key(
            at in 0..400_usize, with in any::<u8>()
        ) {
            let authority = Authority::create("a", Timestamp::UNIX_EPOCH).unwrap();
            let mut request = request("u", "g").unwrap().request_pem.into_bytes();
            let at = at % request.len();
            request[at] = with;
            let subject = CertificateSubject {
                user: "u".into(),
                group: "g".into(),
                uid: "1".into(),
                dns_name: "u".into(),
                uri: "kogge://h/u".into(),
            };
            let request = String::from_utf8_lossy(&request);
            let life = Duration::from_mins(1);
            if let Ok(certificate) = authority.certify(&request, &subject, Timestamp::UNIX_EPOCH, life) {
                let info = certificate_info(&certificate).unwrap();
                prop_assert_eq!(info.uri.as_deref(), Some("kogge://h/u"));
            }
        }
    }

    #[test]
    fn certificate_has_the_subject_of_the_signer() {
        let now: Timestamp = "2026-01-02T03:04:05Z".parse().unwrap();
        let authority = Authority::create("test", now).unwrap();
        let key_and_request = request("system:masters", "system:masters").unwrap();
        let subject = CertificateSubject {
            user: "system:cluster:eu".into(),
            group: "system:clusters".into(),
            uid: "1234".into(),
            dns_name: "eu".into(),
            uri: "kogge://hub/cluster/eu".into(),
        };
        let life = Duration::from_secs(90);
        let pem = authority.certify(&key_and_request.request_pem, &subject, now, life).unwrap();
        let info = certificate_info(&pem).unwrap();
        assert_eq!(info.uri.as_deref(), Some("kogge://hub/cluster/eu"));
        assert_eq!(info.expires.as_second(), now.as_second() + 90);
        let (_, pem) = x509_parser::pem::parse_x509_pem(pem.as_bytes()).unwrap();
        let user = crate::authn::user_of_certificate(&pem.contents).unwrap().user;
        assert_eq!(user.name, "system:cluster:eu");
        assert_eq!((user.uid.as_str(), user.is_master()), ("1234", false));
        assert!(user.is_in("system:clusters"));
        assert_eq!(user.extra[crate::user::CERTIFICATE_URIS], ["kogge://hub/cluster/eu"]);
    }

    #[test]
    fn invalid_request_is_refused() {
        let now: Timestamp = "2026-01-02T03:04:05Z".parse().unwrap();
        let authority = Authority::create("test", now).unwrap();
        let subject = CertificateSubject {
            user: String::new(),
            group: String::new(),
            uid: String::new(),
            dns_name: "a".into(),
            uri: "a://b".into(),
        };
        assert!(authority.certify("nonsense", &subject, now, Duration::ZERO).is_err());
        assert!(key_id("nonsense").is_err());
    }
}
