//! The header of a file: a stanza with the file key for each recipient, and a MAC.

use base64::{Engine as _, engine::general_purpose::STANDARD_NO_PAD};
use ed25519_compact::x25519::{PublicKey, SecretKey};
use ring::hmac;

use super::{
    Unreadable,
    crypto::{Key, derive, seal, unseal},
    keys::{Keys, Recipients},
};

pub(super) const X25519_INFO: &[u8] = b"age-encryption.org/v1/X25519";
const VERSION: &str = "age-encryption.org/v1\n";
const STANZA: &str = "-> X25519 ";
const BEFORE_MAC: &[u8] = b"\n--- ";
/// A space, 32 bytes in base64, and a line break.
const MAC_LENGTH: usize = 45;
const LINE_LENGTH: usize = 64;
const SEALED_KEY_LENGTH: usize = 32;

pub(super) type FileKey = [u8; 16];

/// Each recipient gets an ephemeral key of its own, which is derived from `seed`.
pub(super) fn write(recipients: &Recipients, file_key: &FileKey, seed: &Key) -> String {
    let mut header = VERSION.to_owned();
    for (public, number) in recipients.0.iter().zip(0_u64..) {
        let ephemeral = SecretKey::new(derive(seed, &number.to_be_bytes(), b"ephemeral key"));
        let share = ephemeral.recover_public_key().expect("any 32 bytes are a key");
        let shared = public.dh(&ephemeral).expect("no recipient has a low order");
        let sealed = seal(&wrapping_key(&shared[..], &share, public), [0; 12], file_key);
        let [share, sealed] = [&share[..], &sealed[..]].map(|it| STANDARD_NO_PAD.encode(it));
        header += &format!("{STANZA}{share}\n{sealed}\n");
    }
    header += "---";
    let mac = STANDARD_NO_PAD.encode(hmac::sign(&mac_key(file_key), header.as_bytes()));
    format!("{header} {mac}\n")
}

/// The length of the header of a file that begins with `start`. `None` if more bytes are needed.
pub(super) fn length(start: &[u8]) -> Option<usize> {
    let dashes = start.windows(BEFORE_MAC.len()).position(|it| it == BEFORE_MAC)?;
    Some(dashes + BEFORE_MAC.len() - 1 + MAC_LENGTH)
}

/// Decrypts the file key, and checks the MAC. `header` has the [`length`] of a header.
pub(super) fn read(header: &[u8], keys: &Keys) -> Result<FileKey, Unreadable> {
    let (signed, mac) = header.split_at(header.len() - MAC_LENGTH);
    let stanzas = str::from_utf8(signed).ok().and_then(|it| it.strip_prefix(VERSION));
    let mac = mac[1..].strip_suffix(b"\n").and_then(|it| STANDARD_NO_PAD.decode(it).ok());
    let (stanzas, mac) = stanzas.zip(mac).ok_or(Unreadable::Header)?;
    let stanzas = stanzas.strip_suffix("---").and_then(parse).ok_or(Unreadable::Header)?;
    let own = stanzas.iter().filter(|it| it.arguments[0] == "X25519").map(Stanza::x25519);
    let own: Vec<_> = own.collect::<Option<_>>().ok_or(Unreadable::Header)?;
    let file_key = own.iter().find_map(|(share, sealed)| open_stanza(share, sealed, keys));
    let file_key = file_key.ok_or(Unreadable::NoKeyFits)?;
    hmac::verify(&mac_key(&file_key), signed, &mac).map_err(|_| Unreadable::Changed)?;
    Ok(file_key)
}

struct Stanza<'a> {
    /// At least one.
    arguments: Vec<&'a str>,
    body: Vec<u8>,
}

impl Stanza<'_> {
    /// Returns the ephemeral share and the sealed file key.
    fn x25519(&self) -> Option<(PublicKey, &[u8])> {
        let [_, share] = self.arguments[..] else { return None };
        let share = PublicKey::from_slice(&STANDARD_NO_PAD.decode(share).ok()?).ok()?;
        (self.body.len() == SEALED_KEY_LENGTH).then_some((share, &self.body))
    }
}

/// Reads the stanzas of all types, since the specification forbids any malformed one.
fn parse(text: &str) -> Option<Vec<Stanza<'_>>> {
    let mut lines = text.split_terminator('\n');
    let mut stanzas = Vec::new();
    while let Some(line) = lines.next() {
        let arguments: Vec<&str> = line.strip_prefix("-> ")?.split(' ').collect();
        if arguments.iter().any(|argument| {
            argument.is_empty() || !argument.bytes().all(|it| it.is_ascii_graphic())
        }) {
            return None;
        }
        // A body ends with its first short line, which may be empty.
        let mut body = Vec::new();
        loop {
            let line = lines.next().filter(|it| it.len() <= LINE_LENGTH)?;
            STANDARD_NO_PAD.decode_vec(line, &mut body).ok()?;
            if line.len() < LINE_LENGTH {
                break;
            }
        }
        stanzas.push(Stanza { arguments, body });
    }
    let is_alone = |it: &Stanza<'_>| it.arguments[0] != "scrypt" || stanzas.len() == 1;
    (!stanzas.is_empty() && stanzas.iter().all(is_alone)).then_some(stanzas)
}

fn open_stanza(share: &PublicKey, sealed: &[u8], keys: &Keys) -> Option<FileKey> {
    keys.pairs().find_map(|(secret, public)| {
        // `dh` refuses a shared secret of all zeros, as age requires.
        let shared = share.dh(secret).ok()?;
        unseal(&wrapping_key(&shared[..], share, public), [0; 12], sealed)?.try_into().ok()
    })
}

fn wrapping_key(shared: &[u8], share: &PublicKey, recipient: &PublicKey) -> Key {
    derive(shared, &[&share[..], &recipient[..]].concat(), X25519_INFO)
}

fn mac_key(file_key: &FileKey) -> hmac::Key {
    hmac::Key::new(hmac::HMAC_SHA256, &derive(file_key, &[], b"header"))
}
