//! The rules of the format, and a file of the real `age`.

use base64::engine::general_purpose::STANDARD_NO_PAD;
use ring::hmac;

use super::{
    crypto::{derive, seal},
    header::X25519_INFO,
    *,
};

const LAST_CHUNK: [u8; 12] = [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1];

#[test]
fn a_message_that_breaks_a_rule_of_age_is_refused() {
    let mut keys = Keys::default();
    keys.add(include_str!("../../tests/files/a.agekey")).unwrap();
    let recipient = keys.recipients()[0];
    let (secret, public) = keys.pairs().next().unwrap();
    let beside = |other: &str, share: &[u8], shared: &[u8], file_key: &[u8], nonce| {
        let wrapping = derive(shared, &[share, &public[..]].concat(), X25519_INFO);
        let parts = [share, &seal(&wrapping, [0; 12], file_key)];
        let [share, sealed] = parts.map(|it| STANDARD_NO_PAD.encode(it));
        let header = format!("age-encryption.org/v1\n-> X25519 {share}\n{sealed}\n{other}---");
        let key = hmac::Key::new(hmac::HMAC_SHA256, &derive(file_key, &[], b"header"));
        let mac = STANDARD_NO_PAD.encode(hmac::sign(&key, header.as_bytes()));
        let chunk = seal(&derive(file_key, &[7; 16], b"payload"), nonce, b"text");
        [format!("{header} {mac}\n").as_bytes(), &[7; 16], &chunk].concat()
    };
    let message =
        |share: &[u8], shared: &[u8], key: &[u8], nonce| beside("", share, shared, key, nonce);
    let open = |it: &[u8]| open(&keys, recipient, &[BEGIN, &STANDARD.encode(it), END].concat());
    let shared = public.dh(secret).unwrap();
    let valid = message(&public[..], &shared[..], &[1; 16], LAST_CHUNK);
    assert_eq!(open(&valid).unwrap(), b"text");

    assert_eq!(open(&message(&[0; 32], &[0; 32], &[1; 16], LAST_CHUNK)), None);
    assert_eq!(open(&message(&public[..], &shared[..], &[1; 15], LAST_CHUNK)), None);
    assert_eq!(open(&message(&public[..], &shared[..], &[1; 16], [0; 12])), None);
    assert_eq!(open(&[&valid[..], b"more"].concat()), None);
    let full = "A".repeat(64);
    let opens = |it: &str| open(&beside(it, &public[..], &shared[..], &[1; 16], LAST_CHUNK));
    for valid in ["-> a\n\n", "-> a !~\nQQ\n", &format!("-> a\n{full}\n\n")] {
        assert!(opens(valid).is_some(), "{valid:?}");
    }
    let long = format!("-> a\n{full}AAAA\n\n");
    let unended = format!("-> a\n{full}\n");
    let lines = ["-- a\n\n", "->\n\n", "-> a  b\n\n", "-> \u{e8}\n\n", "-> a\r\n\n", "-> a\n"];
    let bodies = ["-> a\nQQ==\n", "-> a\nQR\n", "-> a\nQQ\nQQ\n", &long, &unended];
    for malformed in lines.iter().chain(&bodies).chain(&["-> X25519 a\n\n", "-> scrypt a 1\n\n"]) {
        assert_eq!(opens(malformed), None, "{malformed:?}");
    }
    for at in 0..valid.len() {
        let mut changed = valid.clone();
        changed[at] ^= 1;
        assert_eq!((open(&changed), open(&valid[..at])), (None, None), "byte {at}");
    }
}

fn keys(file: &str) -> Keys {
    let mut keys = Keys::default();
    keys.add(file).unwrap();
    keys
}

fn encrypt(recipients: &str, plain: &[u8]) -> Vec<u8> {
    let mut sealed = Vec::new();
    let recipients = Recipients::parse(recipients).unwrap();
    let mut encryptor = Encryptor::new(&recipients, [9; 32], &mut sealed);
    for piece in plain.chunks(50_000) {
        encryptor.update(piece, &mut sealed);
    }
    encryptor.finish(&mut sealed);
    sealed
}

fn decrypt(key: &str, sealed: &[u8]) -> Result<Vec<u8>, Unreadable> {
    let mut decryptor = Decryptor::new(keys(key));
    let mut plain = Vec::new();
    for piece in sealed.chunks(97) {
        decryptor.update(piece, &mut plain)?;
    }
    decryptor.finish(&mut plain).map(|()| plain)
}

#[test]
fn each_recipient_decrypts_files_of_any_length() {
    let [a, b, other] = [1, 2, 3].map(|it| NewKey::new([it; 32]));
    for length in [0, 1, 65_535, 65_536, 65_537, 131_072, 200_000] {
        let plain: Vec<u8> = (0..=250).cycle().take(length).collect();
        let sealed = encrypt(&format!("{}, {}", a.recipient, b.recipient), &plain);
        for key in [&a, &b] {
            assert!(decrypt(&key.file, &sealed).unwrap() == plain, "{length} bytes");
        }
        assert_eq!(decrypt(&other.file, &sealed), Err(Unreadable::NoKeyFits));
    }
}

#[test]
fn a_file_that_lacks_its_last_chunk_is_refused() {
    let key = NewKey::new([1; 32]);
    let sealed = encrypt(&key.recipient, &vec![0; 65_537]);
    assert_eq!(decrypt(&key.file, &sealed[..sealed.len() - 17]), Err(Unreadable::Changed));
}

/// age 1.1.1 encrypted 65,540 zeros for two recipients. The second one is ours.
#[test]
fn a_file_of_age_with_two_chunks_is_decrypted() {
    let key = include_str!("../../tests/files/a.agekey");
    let plain = decrypt(key, include_bytes!("../../tests/files/zeros.age")).unwrap();
    assert!(plain == vec![0; 65_540]);
}

#[test]
fn only_public_keys_are_recipients() {
    let key = NewKey::new([1; 32]);
    let secret = key.file.lines().last().unwrap();
    let low_order =
        bech32::encode::<bech32::Bech32>(bech32::Hrp::parse("age").unwrap(), &[0; 32]).unwrap();
    for bad in [secret, &low_order, "ssh-ed25519"] {
        let error = Recipients::parse(&format!("{},{bad}", key.recipient)).unwrap_err();
        assert!(error.to_string().starts_with("recipient 2 is not"), "{error}");
    }
    assert!(Recipients::parse(" , ").is_err());
}
