//! OpenPGP and SSH. An input has three parts: a key, a signature and the signed text. The first two
//! are binary, since most changes of their base64 would be refused at once.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use jiff::Timestamp;
use kogge_git::TrustedKeys;

use crate::{files, joined, parts};

pub fn openpgp(input: &[u8]) {
    verify(input, "PGP SIGNATURE", "key.asc", |it| armored("PGP PUBLIC KEY BLOCK", it));
}

pub fn ssh(input: &[u8]) {
    verify(input, "SSH SIGNATURE", "key.sshpub", |it| format!("ssh-key {}", STANDARD.encode(it)));
}

fn verify(input: &[u8], label: &str, file: &str, text_of: fn(&[u8]) -> String) {
    let [key, signature, data] = parts(input).collect::<Vec<_>>()[..] else { return };
    let keys = TrustedKeys::from_secret(&[(file.to_owned(), text_of(key).into_bytes())].into());
    let now = Timestamp::from_second(1_800_000_000).expect("it is in range");
    let _ = keys.verify(armored(label, signature).as_bytes(), data, now);
}

fn armored(label: &str, bytes: &[u8]) -> String {
    format!("-----BEGIN {label}-----\n\n{}\n-----END {label}-----\n", STANDARD.encode(bytes))
}

fn unarmored(text: &str) -> Vec<u8> {
    let lines = text.lines().map(str::trim).filter(|it| !it.starts_with(['-', '=']));
    let body = text.split(' ').find(|it| it.starts_with("AAAA") && !text.contains("BEGIN"));
    STANDARD.decode(body.map_or_else(|| lines.collect(), str::to_owned)).unwrap_or_default()
}

/// Pairs each key with the commit of the same name.
pub fn seeds(suffix: &str) -> Vec<Vec<u8>> {
    let all = files("gitops/git/tests/git/sources/signatures");
    let seed = |(name, key): &(String, Vec<u8>)| {
        let commit = format!("{}.commit", name.strip_suffix(suffix)?);
        let commit = str::from_utf8(&all.iter().find(|it| it.0 == commit)?.1).ok()?;
        let (head, rest) = commit.split_once("gpgsig ")?;
        let (signature, message) = rest.split_once("-----\n\n")?;
        let key = unarmored(str::from_utf8(key).ok()?);
        let data = format!("{head}\n{message}");
        Some(joined(&[&key, &unarmored(signature), data.as_bytes()]))
    };
    all.iter().filter_map(seed).collect()
}
