//! The fleet's authority. Its key signs the certificates of members for links, their credentials
//! for gossip records, and fences.
//!
//! One Ed25519 key of the hub does all this, so that one file is the fleet's identity. `keys`
//! rotates it.

mod keys;

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::{Mutex, RwLock, RwLockReadGuard},
    time::Duration,
};

use jiff::Timestamp;
use kogge_gossip::{Fence, MemberInfo, Name, RecordRef};
use kogge_model::locks;
use rcgen::{
    CertificateParams, DnType, ExtendedKeyUsagePurpose, Issuer, KeyPair, KeyUsagePurpose,
    PKCS_ED25519, SubjectPublicKeyInfo,
};
use rustls::pki_types::PrivatePkcs8KeyDer;

use self::keys::{FleetKey, FleetKeys};
pub use self::keys::{KeyReport, check_keys, compare_keys, keys_file};
use crate::identity::{Identity, Issued, MemberKey, Trust, payload, sign, verify};

/// The DER of an Ed25519 public key in X.509 (SubjectPublicKeyInfo), up to its 32 bytes.
const SPKI_PREFIX: [u8; 12] = [0x30, 0x2a, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 3, 0x21, 0];

/// Certificates are valid from this long before they are issued, for members whose clock is slow.
const CLOCK_SKEW: Duration = Duration::from_hours(24);

#[derive(Debug, thiserror::Error)]
pub enum AuthorityError {
    #[error("could not read or write {path}: {why}")]
    File { path: PathBuf, why: io::Error },
    #[error("could not make a certificate")]
    Certificate(#[from] rcgen::Error),
    #[error("the fleet's key cannot be used: {0}")]
    Key(String),
    #[error("the fleet's key is being rotated already, until {0}")]
    Rotating(Timestamp),
}

/// The fleet's keys. Only the hub has them.
pub struct Authority {
    fleet: String,
    /// The file of the keys. `None` if they are in memory only.
    file: Option<PathBuf>,
    keys: RwLock<FleetKeys>,
    /// Serialises rotations. Readers of `keys` do not wait while a rotation writes to disk.
    rotating: Mutex<()>,
}

impl Authority {
    /// Creates a key, valid for ten years, in memory.
    pub fn create(fleet: &str, now: Timestamp) -> Result<Self, AuthorityError> {
        Ok(Self::of(fleet, FleetKeys::create(fleet, now)?, None))
    }

    /// Loads the keys from `dir`. Creates one if there is none, in a file that only its owner can
    /// read.
    pub fn load_or_create(dir: &Path, fleet: &str, now: Timestamp) -> Result<Self, AuthorityError> {
        let path = keys_file(dir);
        if let Some(keys) = FleetKeys::read(&path)? {
            return Ok(Self::of(fleet, keys, Some(path)));
        }
        let keys = FleetKeys::create(fleet, now)?;
        fs::create_dir_all(dir)
            .map_err(|why| AuthorityError::File { path: dir.to_owned(), why })?;
        keys.write(&path)?;
        Ok(Self::of(fleet, keys, Some(path)))
    }

    fn of(fleet: &str, keys: FleetKeys, file: Option<PathBuf>) -> Self {
        Self { fleet: fleet.to_owned(), file, keys: RwLock::new(keys), rotating: Mutex::new(()) }
    }

    fn keys(&self) -> RwLockReadGuard<'_, FleetKeys> {
        locks::read(&self.keys)
    }

    /// Returns the authorities and keys that members trust.
    pub fn trust(&self, now: Timestamp) -> Trust {
        let keys = self.keys();
        Trust {
            fleet: self.fleet.clone(),
            authorities: keys.trusted(now).map(|it| it.certificate.to_vec()).collect(),
            keys: keys.trusted(now).map(FleetKey::public).collect(),
        }
    }

    /// Returns the authorities and keys that the hub trusts. It also accepts records that the
    /// retired key signed, so that it finds them at members and replaces them. No certificate of
    /// that key is accepted.
    pub fn hub_trust(&self, now: Timestamp) -> Trust {
        let keys = self.keys().all().map(FleetKey::public).collect();
        Trust { keys, ..self.trust(now) }
    }

    /// Begins to rotate the key. Members trust the new key from now on. It signs once all
    /// certificates of today have expired; their lifetime is `life`. Durable when this returns.
    ///
    /// # Errors
    /// If a rotation is in progress, or the keys cannot be written.
    pub fn rotate(&self, life: Duration, now: Timestamp) -> Result<(), AuthorityError> {
        let _one = locks::lock(&self.rotating);
        let mut keys = self.keys().clone();
        keys.rotate(&self.fleet, life, now)?;
        let written = self.file.as_ref().map_or(Ok(()), |file| keys.write(file));
        if written.is_err() {
            // The file may have the new key all the same.
            let stored = self.file.as_ref().map_or(Ok(None), |file| FleetKeys::read(file));
            let Ok(Some(stored)) = stored else { return written };
            keys = stored;
        }
        *locks::write(&self.keys) = keys;
        written
    }

    /// Lists the trusted keys, the oldest first.
    pub fn report(&self, now: Timestamp) -> Vec<KeyReport> {
        self.keys().report(now)
    }

    /// Whether a trusted key has signed the credential in `info`.
    #[must_use]
    pub fn has_admitted(&self, name: &Name, info: &MemberInfo, now: Timestamp) -> bool {
        let Some((key, signature)) = info.credential.split_first_chunk::<32>() else {
            return false;
        };
        let signed = payload::credential(&self.fleet, name.as_str(), &info.uid, key);
        let by = |it: &FleetKey| verify(&it.public(), &signed, signature);
        self.keys().trusted(now).any(by)
    }

    /// Returns whether the current signing key signed a fence's record.
    #[must_use]
    pub fn has_signed(&self, fence: &[u8], now: Timestamp) -> bool {
        let key = self.keys().signing(now).public();
        RecordRef::read(fence).is_ok_and(|record| {
            verify(&key, &payload::hub(&self.fleet, record.signed()), record.signature())
        })
    }

    /// Admits a member: binds its name and UID to its key, with a certificate that is valid for
    /// `life`.
    pub fn issue(
        &self,
        name: &Name,
        uid: &[u8; 16],
        key: &[u8; 32],
        life: Duration,
        now: Timestamp,
    ) -> Result<Issued, AuthorityError> {
        let mut params = CertificateParams::new(vec![name.to_string()])?;
        params.distinguished_name.push(DnType::CommonName, name.to_string());
        params.distinguished_name.push(DnType::OrganizationName, self.fleet.clone());
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        set_validity(&mut params, now, life);
        let subject = SubjectPublicKeyInfo::from_der(&[&SPKI_PREFIX[..], key].concat())?;
        let signing = self.keys().signing(now).clone();
        let signer = KeyPair::from_pkcs8_der_and_sign_algo(
            &PrivatePkcs8KeyDer::from(&signing.pkcs8[..]),
            &PKCS_ED25519,
        )?;
        let issuer = Issuer::from_ca_cert_der(&signing.certificate, signer)?;
        let certificate = params.signed_by(&subject, &issuer)?.der().to_vec();
        let credential = self.credential(name, uid, key, now);
        Ok(Issued { certificate, credential, trust: self.trust(now) })
    }

    fn credential(&self, name: &Name, uid: &[u8; 16], key: &[u8; 32], now: Timestamp) -> Vec<u8> {
        let signed = payload::credential(&self.fleet, name.as_str(), uid, key);
        let signature = self.keys().signing(now).pair.sign(&signed);
        [&key[..], signature.as_ref()].concat()
    }

    /// Creates a key and admits a member with it. For the hub, and for members in its process.
    pub fn create_identity(
        &self,
        name: &Name,
        uid: &[u8; 16],
        life: Duration,
        now: Timestamp,
    ) -> Result<Identity, AuthorityError> {
        let key = MemberKey::generate().map_err(AuthorityError::Key)?;
        let issued = self.issue(name, uid, &key.public(), life, now)?;
        Ok(Identity { name: name.clone(), uid: *uid, key, issued })
    }

    /// Issues new documents for a member if that is due: two thirds of `life` are over, `trust` has
    /// changed, or the fleet has another signing key.
    ///
    /// # Errors
    /// If no certificate can be made.
    pub fn renewal(
        &self,
        identity: &Identity,
        trust: Trust,
        life: Duration,
        now: Timestamp,
    ) -> Result<Option<Issued>, AuthorityError> {
        let Identity { name, uid, key, issued } = identity;
        let key = key.public();
        let expires = issued.expires().unwrap_or(Timestamp::UNIX_EPOCH);
        let is_due = expires.as_second() < (now + life / 3).as_second()
            || issued.trust != trust
            || issued.credential != self.credential(name, uid, &key, now);
        let renewed = || Ok(Issued { trust, ..self.issue(name, uid, &key, life, now)? });
        is_due.then(renewed).transpose()
    }

    /// Signs a fence, which removes a member or admits it again. Returns its gossip record.
    pub fn sign_fence(&self, name: &Name, fence: &Fence, now: Timestamp) -> Vec<u8> {
        let key = self.keys().signing(now).pair.clone();
        fence.seal(name.as_str(), |signed| sign(&key, &payload::hub(&self.fleet, signed)))
    }
}

fn set_validity(params: &mut CertificateParams, now: Timestamp, life: Duration) {
    let at = |moment: Timestamp| {
        let seconds = u64::try_from(moment.as_second()).unwrap_or(0);
        std::time::UNIX_EPOCH + Duration::from_secs(seconds)
    };
    params.not_before = (at(now) - CLOCK_SKEW).into();
    params.not_after = (at(now) + life).into();
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIFE: Duration = Duration::from_hours(24);

    fn at(hours: u32) -> Timestamp {
        Timestamp::from_second(1_000_000_000 + i64::from(hours) * 3600).unwrap()
    }

    #[test]
    fn documents_are_renewed_in_time_and_when_keys_change() {
        let authority = Authority::create("f", at(0)).unwrap();
        let name = Name::new("m1").unwrap();
        let mut member = authority.create_identity(&name, &[1; 16], LIFE, at(0)).unwrap();
        let mut changes = Vec::new();
        for hour in 0..500 {
            if hour == 20 {
                authority.rotate(LIFE, at(hour)).unwrap();
            }
            let trust = authority.trust(at(hour));
            if let Some(issued) = authority.renewal(&member, trust, LIFE, at(hour)).unwrap() {
                let same = issued.credential == member.issued.credential;
                changes.push((hour, same, issued.trust.keys.len()));
                member.issued = issued;
            }
        }
        // Every 17 hours. Also at hour 20, when both keys are trusted, at 212, when the new key
        // begins to sign, and at 404, when the old one is no longer trusted.
        let mut want = Vec::new();
        for (from, until, keys) in [(0, 20, 1), (20, 212, 2), (212, 404, 2), (404, 500, 1)] {
            want.extend((from..until).step_by(17).map(|hour| (hour, hour != 212, keys)));
        }
        assert_eq!(changes, want[1..]);
        assert_eq!(authority.hub_trust(at(500)).keys.len(), 2);
    }

    #[test]
    fn rotation_begins_only_once_it_is_on_disk() {
        let dir = tempfile::tempdir().unwrap();
        let gossip = dir.path().join("gossip");
        let authority = Authority::load_or_create(&gossip, "f", at(0)).unwrap();
        let before = authority.report(at(0));
        let aside = dir.path().join("aside");
        fs::rename(&gossip, &aside).unwrap();
        assert!(authority.rotate(LIFE, at(0)).is_err());
        assert_eq!(authority.report(at(0)), before);
        fs::rename(&aside, &gossip).unwrap();
        authority.rotate(LIFE, at(0)).unwrap();
        let again = Authority::load_or_create(&gossip, "f", at(1)).unwrap();
        assert_eq!(again.report(at(1)), authority.report(at(1)));
        assert!(matches!(again.rotate(LIFE, at(1)), Err(AuthorityError::Rotating(_))));
    }
}
