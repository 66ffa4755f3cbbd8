//! Verifies that a public key or an identity has signed an artifact in an OCI registry with cosign.
//!
//! cosign 2 stores signatures under the tag `sha256-HEX.sig`. cosign 3 stores Sigstore bundles as
//! referrers of the artifact. As in Flux, no transparency log is read if the key is given.
//!
//! Reading order: this file, which blocks on the registry, then `signers`, `claim`, `keys` and
//! `keyless`.

mod claim;
mod keyless;
mod keys;
mod signers;
#[cfg(test)]
mod tests;

use kogge_fetch::{Descriptor, Registry, Retry};
use kogge_model::{terminal::printable, text};

use self::claim::{Claim, SIGNATURE};
pub use self::{
    keyless::Keyless,
    keys::{Proof, PublicKeys},
    signers::Signers,
};

/// The most signatures that are read in each of the two formats.
const MAX_SIGNATURES: usize = 32;
/// A bundle with a certificate and a log entry has 10 KiB.
const MAX_BYTES: u64 = 1 << 20;
/// The reason for a refusal may quote the signature.
const LONGEST_REASON: usize = 500;

/// The start of the media type of a bundle, in all versions.
const BUNDLE: &str = "application/vnd.dev.sigstore.bundle";
/// Some lists of referrers have the type of a bundle's configuration in place of its own.
const EMPTY: &str = "application/vnd.oci.empty.v1+json";
const PREDICATE_TYPE: &str = "dev.sigstore.bundle.predicateType";

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("the registry has no signature of cosign for {0}")]
    Unsigned(String),
    #[error("no key of spec.verify.secretRef has signed {0}")]
    Untrusted(String),
    #[error("the signature of {digest} is refused: {why}")]
    Refused { digest: String, why: String },
    #[error("could not read the signatures")]
    Fetch(#[from] kogge_fetch::Error),
}

impl Error {
    pub fn retry(&self) -> Retry {
        match self {
            Self::Fetch(error) => error.retry(),
            // A registry counts each attempt as a pull.
            Self::Unsigned(_) | Self::Untrusted(_) | Self::Refused { .. } => Retry::Late,
        }
    }
}

/// Finds a signature by one of `signers` for the manifest with this digest.
pub fn verify(registry: &Registry, digest: &str, signers: &Signers) -> Result<Proof, Error> {
    let mut refusal = None;
    let mut failure = None;
    // One damaged signature must not hide a good one.
    for claim in tagged(registry, digest).chain(bundled(registry, digest)) {
        match claim.map(|it| check(&it, digest, signers)) {
            Ok(Ok(proof)) => return Ok(proof),
            Ok(Err(error)) => refusal = refusal.or(Some(error)),
            Err(kogge_fetch::Error::NotFound { .. }) => {}
            Err(error @ kogge_fetch::Error::Invalid { .. }) => failure = Some(error),
            Err(error) => return Err(error.into()),
        }
    }
    Err(failure.map(Error::from).or(refusal).unwrap_or_else(|| Error::Unsigned(digest.to_owned())))
}

fn check(claim: &Claim, digest: &str, signers: &Signers) -> Result<Proof, Error> {
    match signers {
        Signers::Keys(keys) => {
            claim.proof(digest, keys).ok_or_else(|| Error::Untrusted(digest.to_owned()))
        }
        Signers::Keyless(keyless) => keyless.proof(claim, digest).map_err(|why| Error::Refused {
            digest: digest.to_owned(),
            why: printable(&text::shorten(&why, LONGEST_REASON)),
        }),
    }
}

type Found = kogge_fetch::Result<Claim>;

/// Reads the signatures under the `.sig` tag, the newest first.
fn tagged(registry: &Registry, digest: &str) -> impl Iterator<Item = Found> {
    let manifest = registry.manifest(&format!("{}.sig", digest.replace(':', "-")));
    read_each(manifest.map(|it| it.layers), |layer| {
        if !layer.annotations.contains_key(SIGNATURE) {
            return Ok(None);
        }
        Ok(Some(Claim::of_payload(blob(registry, layer)?, &layer.annotations)))
    })
}

/// Reads the bundles among the referrers. Sends no request before the first is needed.
fn bundled(registry: &Registry, digest: &str) -> impl Iterator<Item = Found> {
    let may_be_signature = |entry: &Descriptor| {
        let kind = entry.artifact_type.as_str();
        (kind.starts_with(BUNDLE) || ["", EMPTY].contains(&kind))
            && entry.annotations.get(PREDICATE_TYPE).is_none_or(|it| it == claim::SIGN)
    };
    let listed = std::iter::once_with(move || {
        registry.referrers(digest).map(|all| all.into_iter().filter(may_be_signature).collect())
    });
    listed.flat_map(move |listed| {
        read_each(listed, move |entry| {
            let layers = registry.manifest(&entry.digest)?.layers;
            let bundle = layers.iter().find(|it| it.media_type.starts_with(BUNDLE));
            let bundle = bundle.map(|it| blob(registry, it)).transpose()?;
            Ok(bundle.and_then(|it| Claim::of_bundle(&it)))
        })
    })
}

/// Reads the last entries of a list, and skips those that are no signatures.
fn read_each(
    listed: kogge_fetch::Result<Vec<Descriptor>>,
    read: impl Fn(&Descriptor) -> kogge_fetch::Result<Option<Claim>>,
) -> impl Iterator<Item = Found> {
    let (entries, error) = listed.map_or_else(|it| (Vec::new(), Some(Err(it))), |it| (it, None));
    let last = entries.into_iter().rev().take(MAX_SIGNATURES);
    error.into_iter().chain(last.filter_map(move |it| read(&it).transpose()))
}

fn blob(registry: &Registry, layer: &Descriptor) -> kogge_fetch::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    registry.blob(layer, &mut bytes, MAX_BYTES)?;
    Ok(bytes)
}
