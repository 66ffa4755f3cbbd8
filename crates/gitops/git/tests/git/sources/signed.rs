//! Signatures that gpg and ssh-keygen have made. `signatures/make.sh` writes the files.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use kogge_git::{Reference, Remote, Revision, SignatureError, TrustedKeys};

use crate::repo::http::Server;
use crate::repo::{Fixture, git, has_git};

const NOW: &str = "2026-02-01T00:00:00Z";

fn file(name: &str) -> String {
    let directory =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../git/tests/git/sources/signatures");
    fs::read_to_string(directory.join(name)).unwrap()
}

fn keys(names: &[&str]) -> TrustedKeys {
    TrustedKeys::from_secret(&names.iter().map(|it| ((*it).to_owned(), file(it).into())).collect())
}

fn repository() -> Option<Fixture> {
    has_git().then(|| Fixture::with(&[]))
}

/// Stores a commit or a tag, and points `reference` to it.
fn store(fixture: &Fixture, kind: &str, text: &str, reference: &str) {
    fs::write(fixture.place.path().join("object"), text).unwrap();
    let id = git(&fixture.origin(), &["hash-object", "-w", "-t", kind, "../object"]);
    git(&fixture.origin(), &["update-ref", reference, &id]);
}

fn verify(
    fixture: &Fixture,
    commit: &str,
    keys: &TrustedKeys,
    now: &str,
) -> Result<String, String> {
    store(fixture, "commit", commit, "refs/heads/main");
    let verified = fixture.cache.verify_commit(&fixture.fetch(), keys, now.parse().unwrap());
    verified.map_err(|it| it.to_string())
}

const VALID: [&str; 9] = [
    "ed25519.asc",
    "nistp256.asc",
    "nistp384.asc",
    "rsa2048.asc",
    "subkey.asc",
    "ssh-ecdsa-256.sshpub",
    "ssh-ecdsa-384.sshpub",
    "ssh-ed25519-256.sshpub",
    "ssh-rsa-2048.sshpub",
];

#[test]
fn commit_is_valid_only_unchanged_and_with_its_own_key() {
    let Some(fixture) = repository() else { return };
    for key in VALID {
        let commit = file(&format!("{}.commit", key.split('.').next().unwrap()));
        let name = verify(&fixture, &commit, &keys(&VALID), NOW).expect(key);
        assert!(name.len() == 16 || name.starts_with("SHA256:"), "{name}");

        let others: Vec<&str> = VALID.into_iter().filter(|it| *it != key).collect();
        let error = verify(&fixture, &commit, &keys(&others), NOW).expect_err(key);
        assert!(error.starts_with("it is signed with the "), "{key}: {error}");

        let error =
            verify(&fixture, &format!("{commit}more\n"), &keys(&VALID), NOW).expect_err(key);
        assert!(error.ends_with(" content"), "{key}: {error}");
    }
}

#[test]
fn weak_expired_and_revoked_keys_are_refused() {
    let Some(fixture) = repository() else { return };
    for (commit, trusted, now, reason) in [
        ("expired", &["expired.asc"][..], NOW, "has expired"),
        ("subkey", &["subkey.asc"], "2027-02-01T00:00:00Z", "has expired"),
        ("revoked", &["revoked.asc"], NOW, "is revoked"),
        ("subkey", &["subkey.asc", "subkey-revoked.asc"], NOW, "is revoked"),
        ("nameless", &["nameless.asc"], NOW, "user ids are revoked"),
        ("backdated", &["options.asc"], NOW, "newer than its signature"),
        ("ed25519", &["ed25519.asc"], "2025-12-31T00:00:00Z", "in the future"),
        ("limited", &["options.asc"], NOW, "for a limited time"),
        ("notation", &["options.asc"], NOW, "critical subpacket"),
        ("text", &["options.asc"], NOW, "not one binary signature"),
        ("sha1", &["sha1.asc"], NOW, "another hash"),
        ("other-hash", &["other-hash.asc"], NOW, "set `digest-algo SHA256`"),
        ("nistp521", &["nistp521.asc"], NOW, "kogge supports Ed25519"),
    ] {
        let text = file(&format!("{commit}.commit"));
        let error = verify(&fixture, &text, &keys(trusted), now).expect_err(commit);
        assert!(error.contains(reason), "{commit}: {error}");
    }
    let early = "2026-01-02T00:00:00Z";
    assert!(verify(&fixture, &file("expired.commit"), &keys(&["expired.asc"]), early).is_ok());
    assert!(verify(&fixture, &file("limited.commit"), &keys(&["options.asc"]), early).is_ok());
}

/// The commit of a fixture after a change of the bytes of its signature.
fn with_signature(name: &str, change: impl FnOnce(&mut Vec<u8>)) -> String {
    let commit = file(&format!("{name}.commit"));
    let start =
        commit.find("-----\n \n").map_or_else(|| commit.find("-----\n").unwrap() + 6, |it| it + 8);
    let (head, rest) = commit.split_at(start);
    let (block, tail) = rest.split_once(" -----END").unwrap();
    let is_data = |it: &&str| it.len() != 5 || !it.starts_with('=');
    let encoded: String = block.split_whitespace().filter(is_data).collect();
    let mut bytes = STANDARD.decode(encoded).unwrap();
    change(&mut bytes);
    format!("{head} {}\n -----END{tail}", STANDARD.encode(bytes))
}

/// Adds a subpacket that the signature does not cover. The packet's header has two bytes.
fn add_unhashed(bytes: &mut Vec<u8>, subpacket: &[u8]) {
    let length_at = 9 + usize::from(bytes[7]);
    let added = u8::try_from(subpacket.len()).unwrap();
    bytes[1] += added;
    bytes[length_at] += added;
    let rest = bytes.split_off(length_at + 1);
    bytes.extend([subpacket, &rest].concat());
}

#[test]
fn valid_signature_with_additions_is_refused() {
    let Some(fixture) = repository() else { return };
    let is_valid = |commit: &str| verify(&fixture, commit, &keys(&VALID), NOW).is_ok();
    for name in ["ed25519", "ssh-ed25519-256"] {
        let commit = with_signature(name, |_| {});
        assert!(is_valid(&commit), "{commit}");
        let start = commit.find("-----BEGIN").unwrap();
        let end = commit.find("\n\n").unwrap();
        let signed = &commit[..end];
        let block = &commit[start..end];
        let message = &commit[end..];
        for changed in [
            format!("{signed}\n {block}{message}"),
            format!("{signed}\ngpgsig {block}{message}"),
            format!("{signed}\n more{message}"),
            commit.replace(" -----END", " more: text\n -----END"),
            with_signature(name, |it| it.extend(it.clone())),
            with_signature(name, |it| it.push(0)),
        ] {
            assert!(!is_valid(&changed), "{changed}");
        }
    }
    let unhashed = |subpacket: &[u8]| with_signature("ed25519", |it| add_unhashed(it, subpacket));
    assert!(is_valid(&unhashed(&[2, 100, 0])), "an unknown subpacket");
    assert!(!is_valid(&unhashed(&[2, 0x80 + 100, 0])), "an unknown critical subpacket");
    assert!(!is_valid(&unhashed(&[9, 16, 1, 2, 3, 4, 5, 6, 7, 8])), "another issuer");
}

#[test]
fn signature_that_is_cut_off_or_changed_is_refused() {
    let Some(fixture) = repository() else { return };
    let keys = keys(&VALID);
    for name in ["ed25519", "ssh-ecdsa-256"] {
        // Byte 49 of the OpenPGP signature is a hint that no signature covers.
        for at in (0..110).step_by(7).filter(|it| *it != 49) {
            let cut = with_signature(name, |it| it.truncate(at));
            for commit in [cut, with_signature(name, |it| it[at] ^= 0xFF)] {
                assert!(verify(&fixture, &commit, &keys, NOW).is_err(), "{commit}");
            }
        }
    }
}

#[test]
fn entry_may_hold_several_keys_and_comments() {
    let Some(fixture) = repository() else { return };
    let ssh = file("ssh-ed25519-256.sshpub");
    let trusted = |ssh: String| {
        let openpgp = file("rsa2048.asc") + &file("ed25519.asc");
        let data =
            BTreeMap::from([("any".into(), openpgp.into()), ("a.sshpub".into(), ssh.into())]);
        TrustedKeys::from_secret(&data)
    };
    let all = trusted(format!("# team\n{}a@example.com {ssh}", file("ssh-rsa-2048.sshpub")));
    assert!(verify(&fixture, &file("ed25519.commit"), &all, NOW).is_ok());
    let commit = file("ssh-ed25519-256.commit");
    assert!(verify(&fixture, &commit, &all, NOW).is_ok());
    assert!(verify(&fixture, &commit, &trusted(format!("# {ssh}")), NOW).is_err());
    for (option, is_valid) in [
        ("namespaces=\"git\"", true),
        ("namespaces=\"file\"", false),
        ("namespaces=\"git\",valid-before=\"20200101\"", false),
        ("cert-authority", false),
    ] {
        let keys = trusted(format!("a@example.com {option} {ssh}"));
        assert_eq!(verify(&fixture, &commit, &keys, NOW).is_ok(), is_valid, "{option}");
    }
}

#[test]
fn damaged_key_verifies_nothing() {
    let Some(fixture) = repository() else { return };
    store(&fixture, "commit", &file("subkey.commit"), "refs/heads/main");
    let revision = fixture.fetch();
    let key = file("subkey.asc");
    let verifies = |text: String| {
        let keys = TrustedKeys::from_secret(&BTreeMap::from([("a".into(), text.into())]));
        fixture.cache.verify_commit(&revision, &keys, NOW.parse().unwrap()).is_ok()
    };
    let body = key.find("\n\n").unwrap() + 2..key.rfind("\n=").unwrap();
    let changed = body.clone().filter(|at| {
        let other = if &key[*at..=*at] == "A" { "/" } else { "A" };
        verifies(format!("{}{other}{}", &key[..*at], &key[at + 1..]))
    });
    // No signature covers the hints in a signature, such as its issuer and the start of its digest.
    assert!(changed.count() < body.len() / 8);
}

#[test]
fn subkey_must_confirm_its_primary_key() {
    let Some(fixture) = repository() else { return };
    let key = file("subkey.asc");
    let encoded = &key[key.find("\n\n").unwrap()..key.rfind("\n=").unwrap()];
    let mut bytes = STANDARD.decode(encoded.replace('\n', "")).unwrap();
    // The binding does not cover the subpacket with the confirmation. Give it an unknown type.
    let at = bytes.windows(3).position(|it| it == [32, 4, 0x19]).unwrap();
    bytes[at] = 100;
    let key = key.replace(encoded, &format!("\n\n{}", STANDARD.encode(bytes)));
    let keys = TrustedKeys::from_secret(&BTreeMap::from([("a".into(), key.into())]));
    let error = verify(&fixture, &file("subkey.commit"), &keys, NOW).unwrap_err();
    assert!(error.ends_with("has no valid binding"), "{error}");
}

#[test]
fn tag_is_verified_even_if_its_commit_was_fetched_before() {
    let Some(fixture) = repository() else { return };
    let server = Server::start(fixture.place.path().to_owned(), None);
    let remote = Remote::new(format!("{}/origin", server.url));
    let keys = keys(&["ed25519.asc"]);
    let now = NOW.parse().unwrap();
    let unsigned = fixture.cache.fetch(&remote, &Reference::branch("main")).unwrap();
    assert_eq!(fixture.cache.verify_commit(&unsigned, &keys, now), Err(SignatureError::Unsigned));
    store(&fixture, "commit", &file("ed25519.commit"), "refs/heads/main");
    fixture.cache.fetch(&remote, &Reference::branch("main")).unwrap();
    store(&fixture, "tag", &file("ed25519.tag"), "refs/tags/v1.0.0");
    store(&fixture, "tag", &file("ed25519.tag").replace("Author", "Other"), "refs/tags/changed");
    git(&fixture.origin(), &["tag", "light"]);
    git(&fixture.origin(), &["tag", "-m", "annotated", "annotated"]);
    for remote in [remote, fixture.remote()] {
        let fetch = |tag: &str| {
            let reference = Reference { tag: Some(tag.to_owned()), ..Reference::default() };
            fixture.cache.fetch(&remote, &reference).unwrap()
        };
        let verify = |it: &Revision| fixture.cache.verify_tag(it, &keys, now);
        assert!(verify(&fetch("v1.0.0")).is_ok());
        assert!(matches!(verify(&fetch("changed")), Err(SignatureError::Invalid(_))));
        assert_eq!(verify(&fetch("light")), Err(SignatureError::Unsigned));
        assert_eq!(verify(&fetch("annotated")), Err(SignatureError::Unsigned));
        let elsewhere = Revision { commit: unsigned.commit.clone(), ..fetch("v1.0.0") };
        assert!(verify(&elsewhere).unwrap_err().to_string().contains("another commit"));
    }
}
