//! age, SOPS, Go's YAML, protobuf and SPDY.

/// The simulator does not export it.
#[path = "../../../server/sim/src/streams/spdy.rs"]
#[expect(dead_code, reason = "the target only reads frames")]
mod spdy;

use std::{io, sync::LazyLock};

use kogge_goyaml::{Node, Version};
use kogge_sops::{
    Format, Keys,
    age::{Decryptor, Encryptor, Recipients},
};

use crate::{block_on, files};

static KEYS: LazyLock<Keys> = LazyLock::new(|| {
    let mut keys = Keys::default();
    keys.add(include_str!("../../../gitops/sops/tests/files/a.agekey"))
        .expect("the tests use this key");
    keys
});

const FORMATS: [Format; 5] =
    [Format::Yaml, Format::Json, Format::Dotenv, Format::Ini, Format::Binary];

/// The result must not depend on the pieces in which a file arrives.
pub fn age(input: &[u8]) {
    let decrypt = |piece: usize| {
        let mut decryptor = Decryptor::new(KEYS.clone());
        let mut plain = Vec::new();
        input.chunks(piece).try_for_each(|it| decryptor.update(it, &mut plain)).ok()?;
        decryptor.finish(&mut plain).ok().map(|()| plain)
    };
    assert_eq!(decrypt(61), decrypt(usize::MAX));
}

pub fn age_seeds() -> Vec<Vec<u8>> {
    let recipients = Recipients::parse(KEYS.recipients()[0]).expect("the key has a recipient");
    let encrypt = |plain: &[u8]| {
        let mut sealed = Vec::new();
        let mut encryptor = Encryptor::new(&recipients, [9; 32], &mut sealed);
        encryptor.update(plain, &mut sealed);
        encryptor.finish(&mut sealed);
        sealed
    };
    vec![encrypt(b""), encrypt(b"text")]
}

/// The first two bytes select the formats of the file and of the result.
pub fn sops(input: &[u8]) {
    let Some((formats, file)) = input.split_first_chunk() else { return };
    let [from, to] = formats.map(|it| FORMATS[usize::from(it) % FORMATS.len()]);
    let _ = kogge_sops::decrypt(file, from, to, &*KEYS);
}

pub fn sops_seeds() -> Vec<Vec<u8>> {
    let seed = |(name, file): (String, Vec<u8>)| {
        let format = (0..).zip(FORMATS).find(|it| it.1 == Format::of_name(&name))?.0;
        file.windows(4).any(|it| it == b"ENC[").then(|| [vec![format, format], file].concat())
    };
    files("gitops/sops/tests/files").into_iter().filter_map(seed).collect()
}

/// The written text must have the values that were read.
pub fn goyaml(input: &[u8]) {
    let Ok(text) = str::from_utf8(input) else { return };
    kogge_goyaml::ends_in_block(text);
    for version in [Version::V2, Version::V3] {
        for document in kogge_goyaml::read(text, version).unwrap_or_default() {
            kogge_goyaml::write(&document, version);
            let Some(value) = document.to_json().filter(serde_json::Value::is_object) else {
                continue;
            };
            let written = kogge_goyaml::write(&Node::from_json(&value), version);
            let again = kogge_goyaml::read(&written, version).ok();
            let again = again.and_then(|it| it.first()?.to_json());
            assert_eq!(again, Some(value), "{version:?}: {written:?}");
        }
    }
}

pub fn protobuf(input: &[u8]) {
    let _ = kogge_apiserver::decode::body("application/vnd.kubernetes.protobuf", input);
}

/// Objects with a name, and with the first fields of their spec and status.
pub fn protobuf_seeds() -> Vec<Vec<u8>> {
    let field = |number: u8, content: &[u8]| {
        [&[number << 3 | 2, content.len().try_into().expect("seeds are short")], content].concat()
    };
    let seed = |(version, kind): (&str, &str)| {
        let about = [field(1, version.as_bytes()), field(2, kind.as_bytes())].concat();
        let object = [field(1, &field(1, b"name")), field(2, &field(2, b"")), field(3, b"")];
        [b"k8s\0".to_vec(), field(1, &about), field(2, &object.concat())].concat()
    };
    let kinds = [
        ("v1", "Pod"),
        ("v1", "Secret"),
        ("v1", "Service"),
        ("v1", "List"),
        ("v1", "DeleteOptions"),
        ("apps/v1", "Deployment"),
        ("apps/v1", "ControllerRevision"),
        ("apiextensions.k8s.io/v1", "CustomResourceDefinition"),
        ("authorization.k8s.io/v1", "SubjectAccessReview"),
        ("coordination.k8s.io/v1", "Lease"),
    ];
    kinds.map(seed).into()
}

pub fn spdy(input: &[u8]) {
    let socket = tokio::io::join(io::Cursor::new(input.to_vec()), tokio::io::sink());
    let (mut reader, _) = spdy::split(socket);
    block_on(async { while reader.next().await.is_ok() {} });
}

/// A new stream with one header in a stored block of zlib, its data, a ping and a reset.
pub fn spdy_seeds() -> Vec<Vec<u8>> {
    let words = |all: &[u32]| all.iter().flat_map(|it| it.to_be_bytes()).collect::<Vec<_>>();
    let headers = [words(&[1, 1]), b"a".to_vec(), words(&[1]), b"b".to_vec()].concat();
    let start = [0, 0, 0x78, 1, 0, 14, 0, !14, !0];
    let open = [words(&[0x8003_0001, 31, 1, 0]), start.to_vec(), headers].concat();
    vec![[open, words(&[1, 4, 7, 0x8003_0006, 4, 7, 0x8003_0003, 8, 1, 5])].concat()]
}
