//! The two forms of `tar` that `kubectl cp` runs in a container.

use std::io;

use bytes::Bytes;
use tar::{Archive, Builder, EntryType, Header};

use super::{
    files::{Entry, Files},
    stdio::Stdio,
};

const BLOCK: usize = 512;

pub(super) async fn tar(args: &[&str], files: &Files, stdio: &mut Stdio) -> Result<(), String> {
    // Simulated files have neither permissions nor owners.
    let args = args.strip_prefix(&["--no-same-permissions", "--no-same-owner"]).unwrap_or(args);
    match args.split_first().map(|(mode, rest)| (mode.trim_start_matches('-'), rest)) {
        Some(("cf", ["-", path])) => create(path, files, stdio).await,
        Some(("xf" | "xmf", ["-"])) => extract("/", files, stdio).await,
        Some(("xf" | "xmf", ["-", "-C", directory])) => extract(directory, files, stdio).await,
        _ => Err("only `tar cf - PATH` and `tar xf - [-C DIRECTORY]` are simulated".to_owned()),
    }
}

async fn create(path: &str, files: &Files, stdio: &Stdio) -> Result<(), String> {
    for (path, entry) in files.tree(path)? {
        stdio.write(header(&path, &entry).map_err(|it| format!("{path}: {it}"))?).await;
        if let Entry::File(content) = entry {
            let padding = content.len().next_multiple_of(BLOCK) - content.len();
            stdio.write(content).await;
            stdio.write(vec![0; padding]).await;
        }
    }
    stdio.write(vec![0; 2 * BLOCK]).await;
    Ok(())
}

/// Returns the blocks before the content of an entry. The content is sent without a copy.
fn header(path: &str, entry: &Entry) -> io::Result<Vec<u8>> {
    let (kind, mode, size) = match entry {
        Entry::Directory => (EntryType::Directory, 0o755, 0),
        Entry::File(content) => (EntryType::Regular, 0o644, content.len()),
    };
    let mut header = Header::new_gnu();
    header.set_entry_type(kind);
    header.set_mode(mode);
    header.set_size(size as u64);
    let mut builder = Builder::new(Vec::new());
    builder.append_data(&mut header, if path.is_empty() { "." } else { path }, io::empty())?;
    Ok(std::mem::take(builder.get_mut()))
}

/// The archive takes space on the disk until it is unpacked.
async fn extract(directory: &str, files: &Files, stdio: &mut Stdio) -> Result<(), String> {
    let mut archive = Vec::new();
    let mut space = files.reserve(0)?;
    while let Some(chunk) = stdio.read().await {
        space.merge(files.reserve(chunk.len())?);
        archive.extend_from_slice(&chunk);
    }
    unpack(&archive, directory, files).map_err(|it| it.to_string())
}

fn unpack(archive: &[u8], directory: &str, files: &Files) -> io::Result<()> {
    for entry in Archive::new(archive).entries()? {
        let entry = entry?;
        let path = format!("{directory}/{}", entry.path()?.display());
        let refuse = |reason: &str| io::Error::other(format!("{path}: {reason}"));
        let content = || {
            let rest = archive.get(usize::try_from(entry.raw_file_position()).ok()?..)?;
            rest.get(..usize::try_from(entry.size()).ok()?).map(Bytes::copy_from_slice)
        };
        let entry = match entry.header().entry_type() {
            EntryType::Directory => Entry::Directory,
            EntryType::Regular => {
                Entry::File(content().ok_or_else(|| refuse("the archive ends early"))?)
            }
            _ => return Err(refuse("only files and directories are simulated")),
        };
        files.write(&path, entry).map_err(|it| refuse(&it))?;
    }
    Ok(())
}
