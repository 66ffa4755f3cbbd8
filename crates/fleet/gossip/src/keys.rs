//! The interface for signatures. The state machine itself has no cryptography.

/// The size of an Ed25519 signature.
pub const SIGNATURE: usize = 64;

/// The size of an Ed25519 public key.
pub const KEY: usize = 32;

/// A signature.
pub type Signature = [u8; SIGNATURE];

/// A signature to verify, and the identity of its claimed owner.
#[derive(Clone, Copy, Debug)]
pub struct Claim<'a> {
    /// The owner.
    pub name: &'a str,
    /// The owner's identity, from its info.
    pub uid: &'a [u8; 16],
    /// The hub's proof that a key belongs to this name and uid, from the owner's info. The first
    /// [`KEY`] bytes are the key; the rest is opaque here. At most [`crate::info::MAX_CREDENTIAL`]
    /// bytes.
    pub credential: &'a [u8],
    /// The signed bytes. The implementation of [`Keys`] must add the fleet's id before it signs or
    /// verifies, so that records do not need to contain it.
    pub signed: &'a [u8],
    /// The signature.
    pub signature: &'a Signature,
}

/// The key of one member, and the keys that it trusts.
///
/// `net` implements this with Ed25519, the simulator with a keyed hash. Results must depend on the
/// arguments alone. `net` checks the expiry of credentials when it opens links.
pub trait Keys: Send + Sync {
    /// Signs as this member.
    fn sign(&self, signed: &[u8]) -> Signature;

    /// Whether the hub issued the credential for this name and uid, and its key made the signature.
    fn member_signed(&self, claim: &Claim<'_>) -> bool;

    /// Whether the hub signed this.
    fn hub_signed(&self, signed: &[u8], signature: &Signature) -> bool;
}
