//! The certificate authority of a server. It is kept on disk, and `rotation` replaces it.

mod request;
mod rotation;
mod users;

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use jiff::{Timestamp, ToSpan, civil::Date, tz::TimeZone};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, date_time_ymd,
};
use ring::hmac;
use serde::{Deserialize, Serialize};

pub(crate) use self::request::{BACKDATED, USER_UID, digest, uris};
pub use self::request::{
    CertificateInfo, CertificateSubject, KeyAndRequest, certificate_info, key_id, request,
};
pub use self::rotation::CurrentAuthority;
pub use self::users::{KeyUsage, UserRequest};

const CERTIFICATE: &str = "ca.crt";
const KEY: &str = "ca.key";

#[derive(Debug, thiserror::Error)]
pub enum PkiError {
    #[error("could not read or write {path}")]
    File { path: PathBuf, source: io::Error },
    #[error("could not create a certificate")]
    Certificate(#[from] rcgen::Error),
    #[error("not a PEM certificate")]
    NotACertificate,
    #[error("the last rotation of the CA is not finished")]
    Rotating,
    #[error("no rotation of the CA is under way")]
    NotRotating,
}

/// A certificate with its key, both PEM.
#[derive(Clone)]
pub struct Identity {
    pub certificate_pem: String,
    pub key_pem: String,
}

/// A certificate authority for the servers and clients of one installation.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Authority {
    certificate_pem: String,
    key_pem: String,
    /// The authority that this one replaces, until the rotation is finished.
    previous: Option<Box<Self>>,
    /// Certificates in which an authority signs the key of its successor, the newest first.
    links: Vec<String>,
    /// The certificates of all earlier authorities.
    earlier: Vec<String>,
}

impl Authority {
    /// Creates an authority that is valid for ten years.
    pub fn create(name: &str, now: Timestamp) -> Result<Self, PkiError> {
        let key = KeyPair::generate()?;
        let certificate = authority_params(name, now)?.self_signed(&key)?;
        Ok(Self::first(certificate.pem(), key.serialize_pem()))
    }

    /// An authority that was never rotated.
    pub fn first(certificate_pem: String, key_pem: String) -> Self {
        Self { certificate_pem, key_pem, previous: None, links: Vec::new(), earlier: Vec::new() }
    }

    /// Reads the authority in `dir`, if there is one.
    pub fn load(dir: &Path) -> Result<Option<Self>, PkiError> {
        // In this order, since a rotation writes its own file first.
        let certificate = read(&dir.join(CERTIFICATE))?;
        let key = read(&dir.join(KEY))?;
        if let Some(rotated) = Self::load_rotated(dir)? {
            return Ok(Some(rotated));
        }
        Ok(certificate.zip(key).map(|(certificate, key)| Self::first(certificate, key)))
    }

    /// Loads the authority from `dir`. Creates it if it is missing. Only the owner can read its
    /// files.
    pub fn load_or_create(dir: &Path, name: &str, now: Timestamp) -> Result<Self, PkiError> {
        let authority = Self::load(dir)?.map_or_else(|| Self::create(name, now), Ok)?;
        fs::create_dir_all(dir).map_err(failed(dir))?;
        authority.write_pem_files(dir)?;
        Ok(authority)
    }

    /// The key is written last, so that an interrupted first start is repeated.
    fn write_pem_files(&self, dir: &Path) -> Result<(), PkiError> {
        for (file, pem) in [(CERTIFICATE, &self.certificate_pem), (KEY, &self.key_pem)] {
            let path = dir.join(file);
            if read(&path)?.as_ref() != Some(pem) {
                kogge_files::replace(&path, pem.as_bytes()).map_err(failed(&path))?;
            }
        }
        Ok(())
    }

    pub fn key_pem(&self) -> &str {
        &self.key_pem
    }

    pub fn certificate_pem(&self) -> &str {
        &self.certificate_pem
    }

    /// Adds a MAC to a text for `purpose`, so that [`Authority::unseal`] can verify it later.
    pub fn seal(&self, purpose: &str, text: &str) -> String {
        let tag = hmac::sign(&self.sealing_key(), format!("{purpose}:{text}").as_bytes());
        format!("{text}.{}", URL_SAFE_NO_PAD.encode(tag))
    }

    /// The text that [`Authority::seal`] was called with. `None` if its MAC is invalid.
    pub fn unseal<'a>(&self, purpose: &str, sealed: &'a str) -> Option<&'a str> {
        let (text, tag) = sealed.rsplit_once('.')?;
        let tag = URL_SAFE_NO_PAD.decode(tag).ok()?;
        let written = format!("{purpose}:{text}");
        let is_by = |it: &Self| hmac::verify(&it.sealing_key(), written.as_bytes(), &tag).is_ok();
        self.trusted().any(is_by).then_some(text)
    }

    /// The key of ServiceAccounts' tokens. Its label has no colon, so no seal can reveal it.
    pub(crate) fn token_key(&self) -> hmac::Key {
        let derived = hmac::sign(&self.sealing_key(), b"service account tokens");
        hmac::Key::new(hmac::HMAC_SHA256, derived.as_ref())
    }

    fn sealing_key(&self) -> hmac::Key {
        hmac::Key::new(hmac::HMAC_SHA256, self.key_pem.as_bytes())
    }

    /// Issues a certificate for a server with these names and addresses. It is valid for a year.
    /// Its chain also leads to earlier authorities, which clients may still have.
    pub fn server(&self, names: &[String], now: Timestamp) -> Result<Identity, PkiError> {
        let mut params = CertificateParams::new(names.to_vec())?;
        let name = names.first().map_or("kogge", String::as_str);
        params.distinguished_name.push(DnType::CommonName, name);
        set_validity(&mut params, now, 1);
        let mut identity = self.sign(params, ExtendedKeyUsagePurpose::ServerAuth)?;
        identity.certificate_pem += &self.links.concat();
        Ok(identity)
    }

    /// Issues a client certificate that is valid for a year. The user is the common name, the group
    /// the organization.
    pub fn client(&self, user: &str, group: &str, now: Timestamp) -> Result<Identity, PkiError> {
        let mut params = CertificateParams::new(Vec::new())?;
        params.distinguished_name.push(DnType::OrganizationName, group);
        params.distinguished_name.push(DnType::CommonName, user);
        set_validity(&mut params, now, 1);
        request::set_start(&mut params, now);
        self.sign(params, ExtendedKeyUsagePurpose::ClientAuth)
    }

    fn sign(
        &self,
        mut params: CertificateParams,
        purpose: ExtendedKeyUsagePurpose,
    ) -> Result<Identity, PkiError> {
        params.key_usages =
            vec![KeyUsagePurpose::DigitalSignature, KeyUsagePurpose::KeyEncipherment];
        params.extended_key_usages = vec![purpose];
        params.use_authority_key_identifier_extension = true;
        let key = KeyPair::generate()?;
        let certificate = params.signed_by(&key, &self.issuer()?)?;
        Ok(Identity { certificate_pem: certificate.pem(), key_pem: key.serialize_pem() })
    }

    fn issuer(&self) -> Result<Issuer<'static, KeyPair>, PkiError> {
        let key = KeyPair::from_pem(&self.key_pem)?;
        Ok(Issuer::from_ca_cert_pem(&self.certificate_pem, key)?)
    }
}

fn authority_params(name: &str, now: Timestamp) -> Result<CertificateParams, PkiError> {
    let mut params = CertificateParams::new(Vec::new())?;
    params.distinguished_name.push(DnType::CommonName, name);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.key_usages = vec![
        KeyUsagePurpose::KeyCertSign,
        KeyUsagePurpose::CrlSign,
        KeyUsagePurpose::DigitalSignature,
    ];
    set_validity(&mut params, now, 10);
    Ok(params)
}

fn read(path: &Path) -> Result<Option<String>, PkiError> {
    match fs::read_to_string(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        other => other.map(Some).map_err(failed(path)),
    }
}

fn failed(path: &Path) -> impl FnOnce(io::Error) -> PkiError + use<> {
    let path = path.to_owned();
    move |source| PkiError::File { path, source }
}

/// Sets the validity: from yesterday, for clocks that are slow, until `years` from now.
fn set_validity(params: &mut CertificateParams, now: Timestamp, years: i32) {
    let today = now.to_zoned(TimeZone::UTC).date();
    let first = today.saturating_sub(1.day());
    let last = today.saturating_add(years.years());
    let moment = |date: Date| {
        let part = |number: i8| u8::try_from(number).unwrap_or(1);
        date_time_ymd(date.year().into(), part(date.month()), part(date.day()))
    };
    params.not_before = moment(first);
    params.not_after = moment(last);
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    fn now() -> Timestamp {
        "2026-01-02T03:04:05Z".parse().unwrap()
    }

    #[test]
    fn authority_is_readable_by_its_owner_only() {
        let dir = tempfile::tempdir().unwrap();
        let first = Authority::load_or_create(dir.path(), "test", now()).unwrap();
        let again = Authority::load_or_create(dir.path(), "test", now()).unwrap();
        assert_eq!(first.certificate_pem(), again.certificate_pem());
        let mode = fs::metadata(dir.path().join(KEY)).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
    }

    #[test]
    fn seal_is_valid_for_one_authority_and_purpose() {
        let [ours, theirs] = ["a", "a"].map(|it| Authority::create(it, now()).unwrap());
        let sealed = ours.seal("mark", "3.14");
        assert_eq!(ours.unseal("mark", &sealed), Some("3.14"));
        assert_eq!(ours.unseal("other", &sealed), None);
        assert_eq!(theirs.unseal("mark", &sealed), None);
        for wrong in ["", "3.14", "3.15.x", &sealed.replace("3.14", "9.14")] {
            assert_eq!(ours.unseal("mark", wrong), None, "{wrong}");
        }
    }

    #[test]
    fn client_certificate_has_user_and_group() {
        let authority = Authority::create("test", now()).unwrap();
        let identity = authority.client("ada", "x", now()).unwrap();
        let (_, pem) =
            x509_parser::pem::parse_x509_pem(identity.certificate_pem.as_bytes()).unwrap();
        let user = crate::authn::user_of_certificate(&pem.contents).unwrap().user;
        assert_eq!(*user, crate::User::new("ada", ["x".to_owned()]));
    }
}
