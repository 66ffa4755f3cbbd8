//! The fleet's keys on disk, and their rotation.
//!
//! A fleet has one key, and two during a rotation. A certificate is accepted for its lifetime and a
//! week of grace. The new key is trusted for that long before it signs, and the old one for that
//! long after its last signature. So every member with an accepted certificate also accepts those
//! of all others.
//!
//! The state of a rotation follows from the times in the file and the hub's clock. A hub that was
//! down continues at the right step, and so does one whose clock was wrong: the old key stays in
//! the file until the next rotation.

use std::{
    cmp::Ordering,
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use jiff::Timestamp;
use kogge_model::CERTIFICATE_GRACE;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, KeyPair, KeyUsagePurpose};
use ring::signature::Ed25519KeyPair;
use rustls::pki_types::CertificateDer;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::{AuthorityError, set_validity};
use crate::identity::public_key;

const YEAR: Duration = Duration::from_hours(24 * 365);

/// A summary of one of the fleet's keys for users.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct KeyReport {
    /// The first 16 hexadecimal digits of the SHA-256 of the public key.
    pub id: String,
    /// Whether this key is the current signing key.
    pub signs: bool,
    pub signs_from: Timestamp,
    /// The end of its use. `None` if no other key follows it.
    pub trusted_until: Option<Timestamp>,
}

/// A key in the file. `Debug` is not derived, since it would print the private key.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct StoredKey {
    /// X.509, self-signed, DER in base64.
    certificate: String,
    /// PKCS#8 in base64.
    key: String,
    signs_from: Timestamp,
    trusted_until: Option<Timestamp>,
}

/// A parsed key.
#[derive(Clone)]
pub(super) struct FleetKey {
    stored: StoredKey,
    pub pkcs8: Vec<u8>,
    pub pair: Arc<Ed25519KeyPair>,
    pub certificate: CertificateDer<'static>,
}

impl FleetKey {
    fn create(fleet: &str, signs_from: Timestamp, now: Timestamp) -> Result<Self, AuthorityError> {
        let key = KeyPair::generate_for(&rcgen::PKCS_ED25519)?;
        let mut params = CertificateParams::new(Vec::new())?;
        params.distinguished_name.push(DnType::CommonName, format!("kogge fleet {fleet}"));
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::DigitalSignature];
        set_validity(&mut params, now, YEAR * 10);
        let certificate = params.self_signed(&key)?;
        Self::open(StoredKey {
            certificate: STANDARD.encode(certificate.der()),
            key: STANDARD.encode(key.serialize_der()),
            signs_from,
            trusted_until: None,
        })
    }

    fn open(stored: StoredKey) -> Result<Self, AuthorityError> {
        let bad = |what: &str| AuthorityError::Key(what.to_owned());
        let certificate =
            STANDARD.decode(&stored.certificate).map_err(|_| bad("certificate is not base64"))?;
        let pkcs8 = STANDARD.decode(&stored.key).map_err(|_| bad("key is not base64"))?;
        let pair = Ed25519KeyPair::from_pkcs8_maybe_unchecked(&pkcs8)
            .map_err(|it| AuthorityError::Key(it.to_string()))?;
        let (_, read) = x509_parser::parse_x509_certificate(&certificate)
            .map_err(|_| bad("certificate is not valid DER"))?;
        if *read.public_key().subject_public_key.data != public_key(&pair) {
            return Err(bad("the certificate belongs to another key"));
        }
        Ok(Self { stored, pkcs8, pair: Arc::new(pair), certificate: certificate.into() })
    }

    pub fn public(&self) -> [u8; 32] {
        public_key(&self.pair)
    }

    fn is_trusted(&self, now: Timestamp) -> bool {
        self.stored.trusted_until.is_none_or(|until| now < until)
    }
}

/// All keys of a fleet, the oldest first. There is at least one.
#[derive(Clone)]
pub(super) struct FleetKeys(Vec<FleetKey>);

impl FleetKeys {
    pub fn create(fleet: &str, now: Timestamp) -> Result<Self, AuthorityError> {
        Ok(Self(vec![FleetKey::create(fleet, now, now)?]))
    }

    /// Reads a file of keys. Returns `None` if there is no such file.
    pub fn read(path: &Path) -> Result<Option<Self>, AuthorityError> {
        match fs::read(path) {
            Ok(bytes) => Self::parse(&bytes).map(Some),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(why) => Err(AuthorityError::File { path: path.to_owned(), why }),
        }
    }

    pub fn parse(bytes: &[u8]) -> Result<Self, AuthorityError> {
        let stored: Vec<StoredKey> =
            serde_json::from_slice(bytes).map_err(|it| AuthorityError::Key(it.to_string()))?;
        let Some((last, before)) = stored.split_last() else {
            return Err(AuthorityError::Key("the file has no key".to_owned()));
        };
        let follow = stored.windows(2).all(|it| it[0].signs_from <= it[1].signs_from);
        let end = before.iter().all(|it| it.trusted_until.is_some());
        if !follow || !end || last.trusted_until.is_some() {
            let why = "keys must be sorted by signsFrom, and all but the last need a trustedUntil";
            return Err(AuthorityError::Key(why.to_owned()));
        }
        stored.into_iter().map(FleetKey::open).collect::<Result<_, _>>().map(Self)
    }

    pub fn write(&self, path: &Path) -> Result<(), AuthorityError> {
        let failed = |why| AuthorityError::File { path: path.to_owned(), why };
        let stored: Vec<&StoredKey> = self.0.iter().map(|it| &it.stored).collect();
        let text = serde_json::to_vec_pretty(&stored).expect("keys are plain JSON");
        kogge_files::replace(path, &text).map_err(failed)
    }

    /// Returns the current signing key. If the clock is set back, that is the old key again.
    pub fn signing(&self, now: Timestamp) -> &FleetKey {
        let begun = self.0.iter().rfind(|it| it.stored.signs_from <= now);
        begun.unwrap_or(&self.0[0])
    }

    pub fn trusted(&self, now: Timestamp) -> impl Iterator<Item = &FleetKey> {
        self.0.iter().filter(move |it| it.is_trusted(now))
    }

    /// Returns all keys in the file, with the retired one.
    pub fn all(&self) -> impl Iterator<Item = &FleetKey> {
        self.0.iter()
    }

    /// Returns the end of the current rotation.
    pub fn rotating_until(&self, now: Timestamp) -> Option<Timestamp> {
        self.trusted(now).filter_map(|it| it.stored.trusted_until).max()
    }

    /// Adds a key and removes the retired one. `life` is the lifetime of certificates.
    pub fn rotate(
        &mut self,
        fleet: &str,
        life: Duration,
        now: Timestamp,
    ) -> Result<(), AuthorityError> {
        if let Some(until) = self.rotating_until(now) {
            return Err(AuthorityError::Rotating(until));
        }
        let signs_from = now + life + CERTIFICATE_GRACE;
        let next = FleetKey::create(fleet, signs_from, now)?;
        self.0.retain(|it| it.is_trusted(now));
        for last in &mut self.0 {
            // If the clock was ahead when this key was created, it has signed before its time.
            last.stored.signs_from = last.stored.signs_from.min(now);
            last.stored.trusted_until = Some(signs_from + life + CERTIFICATE_GRACE);
        }
        self.0.push(next);
        Ok(())
    }

    pub fn report(&self, now: Timestamp) -> Vec<KeyReport> {
        let signing = self.signing(now).public();
        let report = |fleet_key: &FleetKey| {
            let public = fleet_key.public();
            let digest = Sha256::digest(public);
            KeyReport {
                id: digest
                    .iter()
                    .take(8)
                    .fold(String::new(), |id, byte| id + &format!("{byte:02x}")),
                signs: public == signing,
                signs_from: fleet_key.stored.signs_from,
                trusted_until: fleet_key.stored.trusted_until,
            }
        };
        self.trusted(now).map(report).collect()
    }
}

/// Compares two key files of one fleet: the greater one has been rotated since. Returns `None` if
/// they have no key in common.
#[must_use]
pub fn compare_keys(one: &[u8], other: &[u8]) -> Option<Ordering> {
    let one = FleetKeys::parse(one).ok()?;
    let other = FleetKeys::parse(other).ok()?;
    let of_other: Vec<[u8; 32]> = other.all().map(FleetKey::public).collect();
    let share = one.all().any(|it| of_other.contains(&it.public()));
    let last = |keys: &FleetKeys| keys.all().last().map(|it| it.stored.signs_from);
    share.then(|| last(&one).cmp(&last(&other)))
}

/// Checks the content of a key file.
///
/// # Errors
/// With the reason, if it is invalid.
pub fn check_keys(bytes: &[u8]) -> Result<(), AuthorityError> {
    FleetKeys::parse(bytes).map(drop)
}

/// Returns the path of the key file in a gossip directory.
pub fn keys_file(dir: &Path) -> PathBuf {
    dir.join("fleet.json")
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: Duration = Duration::from_hours(24);

    fn at(hours: i64) -> Timestamp {
        Timestamp::from_second(hours * 3600).unwrap()
    }

    /// The positions of the trusted keys, and that of the signing key.
    fn state(keys: &FleetKeys, hours: i64) -> (Vec<usize>, usize) {
        let place = |key: &FleetKey| keys.0.iter().position(|it| it.stored == key.stored).unwrap();
        (keys.trusted(at(hours)).map(place).collect(), place(keys.signing(at(hours))))
    }

    #[test]
    fn keys_are_trusted_as_long_as_certificates_of_them_are_accepted() {
        let mut keys = FleetKeys::create("f", at(0)).unwrap();
        assert_eq!(state(&keys, 1_000), (vec![0], 0));
        keys.rotate("f", DAY, at(1_000)).unwrap();
        let counts = 24 + 7 * 24;
        let signs = 1_000 + counts;
        let over = 1_000 + 2 * counts;
        assert_eq!(state(&keys, 1_000), (vec![0, 1], 0));
        assert_eq!(state(&keys, signs - 1), (vec![0, 1], 0));
        assert_eq!(state(&keys, signs), (vec![0, 1], 1));
        assert_eq!(state(&keys, over - 1), (vec![0, 1], 1));
        assert_eq!(state(&keys, over), (vec![1], 1));
        // The clock was set back.
        assert_eq!(state(&keys, 1_010), (vec![0, 1], 0));
        let early = keys.rotate("f", DAY, at(over - 1)).map_err(|it| it.to_string());
        assert_eq!(
            early.unwrap_err(),
            format!("the fleet's key is being rotated already, until {}", at(over))
        );
        keys.rotate("f", DAY, at(over)).unwrap();
        assert_eq!(state(&keys, over), (vec![0, 1], 0));
        assert_eq!(keys.report(at(over)).len(), 2);

        // The clock was ahead when the key was created.
        let mut keys = FleetKeys::create("f", at(9_000)).unwrap();
        keys.rotate("f", DAY, at(0)).unwrap();
        let dir = tempfile::tempdir().unwrap();
        keys.write(&keys_file(dir.path())).unwrap();
        let read = FleetKeys::read(&keys_file(dir.path())).unwrap().unwrap();
        assert_eq!(state(&read, 0), (vec![0, 1], 0));
    }

    #[test]
    fn key_files_are_read_back_and_invalid_ones_are_refused() {
        let dir = tempfile::tempdir().unwrap();
        let path = keys_file(dir.path());
        assert!(FleetKeys::read(&path).unwrap().is_none());
        let mut keys = FleetKeys::create("f", at(0)).unwrap();
        keys.write(&path).unwrap();
        let before = fs::read(&path).unwrap();
        keys.rotate("f", DAY, at(1)).unwrap();
        keys.write(&path).unwrap();
        let read = FleetKeys::read(&path).unwrap().unwrap();
        assert_eq!(read.report(at(1)), keys.report(at(1)));

        let other = FleetKeys::create("f", at(0)).unwrap();
        other.write(&path).unwrap();
        let theirs = fs::read(&path).unwrap();
        keys.write(&path).unwrap();
        let after = fs::read(&path).unwrap();
        assert_eq!(compare_keys(&after, &before), Some(Ordering::Greater));
        assert_eq!(compare_keys(&before, &after), Some(Ordering::Less));
        assert_eq!(compare_keys(&before, &before), Some(Ordering::Equal));
        assert_eq!(compare_keys(&before, &theirs), None);

        let stored = |at: usize| keys.0[at].stored.clone();
        let mixed = StoredKey { key: other.0[0].stored.key.clone(), ..stored(1) };
        let order = "keys must be sorted";
        for (spoilt, want) in [
            (vec![], "the file has no key"),
            (vec![mixed], "the certificate belongs to another key"),
            (vec![stored(1), stored(0)], order),
            (vec![stored(0)], order),
            (vec![stored(1), stored(1)], order),
        ] {
            let why = check_keys(&serde_json::to_vec(&spoilt).unwrap()).unwrap_err().to_string();
            assert!(why.contains(want), "{why}");
        }
        assert!(check_keys(b"{}").unwrap_err().to_string().contains("expected a sequence"));
    }
}
