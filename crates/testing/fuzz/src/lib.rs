//! Targets for `cargo fuzz`: the parsers of this repository that read the input of strangers.
//!
//! A target passes if it does not panic, hang or fill the memory. Its seeds come from the fixtures
//! of the tests. A finding becomes a test beside its parser.

mod archive;
mod formats;
mod gossip;
mod signatures;

use std::{fs, path::Path};

/// A name, the function that reads an input, and the function that returns valid inputs.
type Target = (&'static str, fn(&[u8]), fn() -> Vec<Vec<u8>>);

const TARGETS: [Target; 9] = [
    ("age", formats::age, formats::age_seeds),
    ("archive", archive::run, archive::seeds),
    ("gossip", gossip::run, gossip::seeds),
    ("goyaml", formats::goyaml, || fixtures("gitops/sops/tests/files", ".yaml.plain")),
    ("openpgp", signatures::openpgp, || signatures::seeds(".asc")),
    ("protobuf", formats::protobuf, formats::protobuf_seeds),
    ("sops", formats::sops, formats::sops_seeds),
    ("spdy", formats::spdy, formats::spdy_seeds),
    ("ssh", signatures::ssh, || signatures::seeds(".sshpub")),
];

fn target(name: &str) -> &'static Target {
    TARGETS.iter().find(|it| it.0 == name).expect("each program has a target")
}

pub fn run(name: &str, input: &[u8]) {
    target(name).1(input);
}

/// Writes the seeds into the corpus, which is the first directory among the arguments.
pub fn sow(name: &str) {
    let Some(corpus) = std::env::args().skip(1).find(|it| Path::new(it).is_dir()) else { return };
    for (number, seed) in target(name).2().iter().enumerate() {
        fs::write(format!("{corpus}/seed-{number}"), seed).expect("the corpus is writable");
    }
}

/// Returns the name and the content of each file in a folder below `crates`.
fn files(folder: &str) -> Vec<(String, Vec<u8>)> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(folder);
    let entries = fs::read_dir(folder).expect("the folder is in the repository").flatten();
    let read =
        |it: fs::DirEntry| Some((it.file_name().into_string().ok()?, fs::read(it.path()).ok()?));
    entries.filter_map(read).collect()
}

fn fixtures(folder: &str, suffix: &str) -> Vec<Vec<u8>> {
    files(folder).into_iter().filter(|it| it.0.ends_with(suffix)).map(|it| it.1).collect()
}

/// Joins parts, each after its length in two bytes.
fn joined(parts: &[&[u8]]) -> Vec<u8> {
    let length = |it: &[u8]| u16::try_from(it.len()).expect("seeds are short").to_be_bytes();
    parts.iter().flat_map(|it| [&length(it), *it].concat()).collect()
}

/// The reverse of [`joined`], for any input.
fn parts(mut input: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let (length, rest) = input.split_first_chunk()?;
        let part;
        (part, input) = rest.split_at(rest.len().min(u16::from_be_bytes(*length).into()));
        Some(part)
    })
}

fn block_on<T>(future: impl Future<Output = T>) -> T {
    thread_local!(static RUNTIME: tokio::runtime::Runtime =
        tokio::runtime::Builder::new_current_thread().build().expect("it needs no resources"));
    RUNTIME.with(|it| it.block_on(future))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_target_has_seeds_and_survives_them() {
        for (name, run, seeds) in TARGETS {
            let seeds = seeds();
            assert!(!seeds.is_empty(), "{name}");
            for seed in seeds {
                run(&seed);
            }
        }
    }
}
