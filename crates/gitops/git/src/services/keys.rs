//! Gets the data keys of SOPS from the key services for which a Secret has credentials.

use std::time::{Duration, Instant};

use kogge_fetch::{Error, Options, Retry};
use kogge_model::text;
use kogge_sops::Sealed;

use super::{
    cache::{self, Cache},
    invalid,
    kms::{self, Kms},
    vault::{self, Vault},
};

/// A right that was revoked at the service ends after this time.
const LIFETIME: Duration = Duration::from_hours(1);
/// The number of reasons that an error lists.
const MAX_LISTED: usize = 3;

/// An entry needs about 200 bytes.
static DATA_KEYS: Cache<Vec<u8>> = Cache::new(10_000);

/// A fault in the credentials matters only to a file that needs them. The type has no `Debug`, so
/// that no log contains them.
#[derive(Clone, Default, PartialEq)]
pub(crate) struct KeyServices {
    kms: Option<Result<Kms, String>>,
    vault: Option<Result<Vault, String>>,
}

/// The reason why no service has decrypted a key.
pub(crate) struct Failure {
    pub reason: String,
    /// Set if a request has failed.
    pub retry: Option<Retry>,
}

impl KeyServices {
    /// Adds the credentials of a Secret. `entry` returns the text of one of its entries.
    pub fn add(&mut self, entry: &dyn Fn(&str) -> Option<String>) {
        self.kms = Kms::from_secret(entry).transpose().or(self.kms.take());
        self.vault = Vault::from_secret(entry).transpose().or(self.vault.take());
    }

    /// Identifies the credentials, and does not reveal them.
    pub fn id(&self) -> String {
        let kms = self.kms.iter().flatten().next().map_or("", |it| &it.id);
        cache::id(&[kms, self.vault.iter().flatten().next().map_or("", |it| &it.id)])
    }

    /// Decrypts any one of `sealed`. Starts no request after `deadline`. Blocks.
    #[expect(clippy::disallowed_methods, reason = "only a timeout and a cache depend on the time")]
    pub fn open(
        &self,
        sealed: &[Sealed],
        options: &Options,
        is_plan: bool,
        deadline: Instant,
    ) -> Result<Vec<u8>, Failure> {
        let now = Instant::now();
        let credentials = self.id();
        let id = |it: &Sealed| cache::id(&[&credentials, &format!("{it:?}")]);
        if let Some(key) = sealed.iter().find_map(|it| DATA_KEYS.get(&id(it), now)) {
            return Ok(key);
        }
        let mut reasons = Vec::new();
        let mut retry = None;
        for one in sealed {
            if deadline <= Instant::now() {
                reasons.push("the key services took too long for one build".to_owned());
                retry = retry.or(Some(Retry::Soon));
                break;
            }
            let (service, opened) = match one {
                Sealed::Kms(key) => {
                    let kms = usable(self.kms.as_ref(), kms::ENTRY);
                    ("AWS KMS", kms.and_then(|it| it.decrypt(key, options, now)))
                }
                Sealed::Vault(key) => {
                    let vault = usable(self.vault.as_ref(), vault::TOKEN);
                    ("Vault", vault.and_then(|it| it.decrypt(key, options, is_plan, now)))
                }
            };
            match opened {
                Ok(key) => {
                    DATA_KEYS.insert(id(one), key.clone(), now + LIFETIME);
                    return Ok(key);
                }
                Err(Error::BadCredentials { reason }) => {
                    reasons.push(format!("{service}: {reason}"));
                }
                Err(error) => {
                    reasons.push(format!("{service}: {error}"));
                    retry = retry.or(Some(error.retry()));
                }
            }
        }
        reasons.dedup();
        Err(Failure { reason: text::list(reasons, MAX_LISTED), retry })
    }
}

fn usable<'a, T>(read: Option<&'a Result<T, String>>, entry: &str) -> Result<&'a T, Error> {
    let read = read.ok_or_else(|| invalid(format!("the Secret has no entry {entry}")))?;
    read.as_ref().map_err(invalid)
}
