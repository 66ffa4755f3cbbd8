//! The private key of a Secret, in a form that `ssh` reads.

use std::fs;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ring::signature::{Ed25519KeyPair, KeyPair as _};

/// The bytes of PKCS#8 between its version and an Ed25519 seed (RFC 8410).
const BEFORE_SEED: [u8; 11] = [0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 4, 0x22, 4, 0x20];
const ED25519: &[u8] = b"ssh-ed25519";

/// Writes a file that only this user can read. ssh needs a line break at the end of a key.
pub(super) fn private_file(
    directory: &Path,
    name: &str,
    content: &str,
    mode: u32,
) -> io::Result<PathBuf> {
    let path = directory.join(name);
    let mut options = fs::OpenOptions::new();
    options.write(true).create_new(true);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, mode);
    let mut file = options.open(&path)?;
    writeln!(file, "{}", content.replace("\r\n", "\n"))?;
    Ok(path)
}

fn decoded(identity: &str) -> Vec<u8> {
    let lines = identity.lines().map(str::trim).filter(|it| !it.starts_with('-'));
    STANDARD.decode(lines.collect::<String>()).unwrap_or_default()
}

/// Whether a private key needs a passphrase. PEM marks it as `ENCRYPTED`, and OpenSSH's format
/// names a cipher.
pub(super) fn is_encrypted(identity: &str) -> bool {
    let key = decoded(identity);
    let cipher = key.strip_prefix(b"openssh-key-v1\0\0\0\0");
    identity.contains("ENCRYPTED") || cipher.is_some_and(|it| !it.starts_with(b"\x04none"))
}

/// Converts an Ed25519 key from PKCS#8 to OpenSSH's format. Flux writes the first, which OpenSSH
/// reads only from 9.6 on. `None` for all other keys.
pub(super) fn converted(identity: &str) -> Option<String> {
    let der = decoded(identity);
    let seed = der.get(5..)?.strip_prefix(&BEFORE_SEED)?.get(..32)?;
    let pair = Ed25519KeyPair::from_seed_unchecked(seed).ok()?;
    let public = pair.public_key().as_ref();
    // Two equal check numbers come first, and an empty comment last.
    let mut private =
        [vec![0; 8], strings(&[ED25519, public, &[seed, public].concat(), b""])].concat();
    private.extend((1..8_u8).take(private.len().next_multiple_of(8) - private.len()));
    let key = [
        b"openssh-key-v1\0".to_vec(),
        strings(&[b"none", b"none", b""]),
        1_u32.to_be_bytes().to_vec(),
        strings(&[&strings(&[ED25519, public]), &private]),
    ];
    let label = "OPENSSH PRIVATE KEY-----";
    Some(format!("-----BEGIN {label}\n{}\n-----END {label}\n", STANDARD.encode(key.concat())))
}

/// Writes each part after its length (RFC 4251).
fn strings(parts: &[&[u8]]) -> Vec<u8> {
    let length = |it: &[u8]| u32::try_from(it.len()).unwrap_or_default().to_be_bytes();
    parts.iter().flat_map(|it| [length(it).as_slice(), it].concat()).collect()
}
