//! Reads and writes `.tar.gz` archives in memory.

use std::{
    collections::BTreeMap,
    io::{self, BufRead, BufReader, Read},
};

use tar::{Archive, Builder, Header};
use zlib_rs::{DeflateConfig, Inflate, InflateFlush, Status};

/// zlib's `windowBits` for the largest window with gzip's header.
const GZIP: u8 = 15 + 16;

/// The names in all paths of an archive. Each may become an object in memory and a file on disk.
const MAX_NAMES: usize = 500_000;

/// Contents by path.
pub type Files = BTreeMap<String, Vec<u8>>;

/// Reads the regular files of an archive that has at most `limit` bytes when it is unpacked.
///
/// Skips links. Refuses paths that leave the archive.
pub fn read(compressed: impl Read, limit: u64) -> io::Result<Files> {
    let mut archive = Archive::new(gunzip(compressed).take(limit.saturating_add(1)));
    let files = regular_files(&mut archive, limit);
    let mut rest = archive.into_inner();
    // The checksum is at the end of the stream.
    let files = files.and_then(|it| io::copy(&mut rest, &mut io::sink()).map(|_| it));
    if rest.limit() == 0 {
        return Err(invalid(format!("it unpacks to more than {limit} bytes")));
    }
    files
}

fn regular_files(archive: &mut Archive<impl Read>, limit: u64) -> io::Result<Files> {
    let mut files = Files::new();
    let mut names = 0;
    for entry in archive.entries()? {
        let mut entry = entry?;
        if !entry.header().entry_type().is_file() {
            continue;
        }
        let name = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        names += name.split('/').count();
        if names > MAX_NAMES {
            return Err(invalid(format!("its paths have more than {MAX_NAMES} names")));
        }
        let parts: Vec<&str> = name.split('/').filter(|it| !matches!(*it, "" | ".")).collect();
        if name.starts_with('/') || parts.contains(&"..") || parts.is_empty() {
            return Err(invalid(format!("the path {name:?} leaves the archive")));
        }
        // A list that grows would need three times the size.
        let mut content = Vec::with_capacity(entry.size().min(limit).try_into().unwrap_or(0));
        entry.read_to_end(&mut content)?;
        files.insert(parts.join("/"), content);
    }
    Ok(files)
}

/// Packs files with clean, relative paths. Equal files give equal bytes.
pub fn write(files: &Files) -> Vec<u8> {
    let mut builder = Builder::new(Vec::new());
    for (path, content) in files {
        let mut header = Header::new_gnu();
        header.set_size(content.len() as u64);
        header.set_mode(0o644);
        header.set_mtime(0);
        // Only a path that leaves the archive fails here, and no reader would unpack it.
        drop(builder.append_data(&mut header, path, content.as_slice()));
    }
    gzip(&builder.into_inner().expect("a write to memory cannot fail"))
}

pub fn gzip(bytes: &[u8]) -> Vec<u8> {
    // The bound is for zlib's header, which is shorter than gzip's.
    let mut output = vec![0; zlib_rs::compress_bound(bytes.len()) + 32];
    let config = DeflateConfig { window_bits: GZIP.into(), ..DeflateConfig::default() };
    let length = zlib_rs::compress_slice(&mut output, bytes, config).0.len();
    output.truncate(length);
    output
}

/// Decompresses a gzip stream, which may have several members.
pub fn gunzip(compressed: impl Read) -> impl Read {
    Gunzip { input: BufReader::new(compressed), member: Some(Inflate::new(true, GZIP)) }
}

struct Gunzip<R> {
    input: BufReader<R>,
    /// `None` after the end of a member.
    member: Option<Inflate>,
}

impl<R: Read> Read for Gunzip<R> {
    fn read(&mut self, output: &mut [u8]) -> io::Result<usize> {
        while !output.is_empty() {
            let input = self.input.fill_buf()?;
            // Some writers pad the stream with zeros.
            if self.member.is_none() && input.first().is_none_or(|it| *it == 0) {
                break;
            }
            let member = self.member.get_or_insert_with(|| Inflate::new(true, GZIP));
            let in_before = member.total_in();
            let out_before = member.total_out();
            let status = member.decompress(input, output, InflateFlush::NoFlush);
            let status = status.map_err(|_| invalid("it is not valid gzip".to_owned()))?;
            let [read, written] = [member.total_in() - in_before, member.total_out() - out_before]
                .map(|it| usize::try_from(it).expect("at most the length of a slice"));
            self.input.consume(read);
            if status == Status::StreamEnd {
                self.member = None;
            } else if read + written == 0 {
                return Err(invalid("the gzip stream ends early".to_owned()));
            }
            if written > 0 {
                return Ok(written);
            }
        }
        Ok(0)
    }
}

fn invalid(reason: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reason)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn files() -> Files {
        let long = format!("{}/b", "a".repeat(200));
        [("a/b.yaml".to_owned(), b"b: 1".to_vec()), (long, vec![7; 100_000])].into()
    }

    #[test]
    fn written_archive_reads_back() {
        assert_eq!(read(write(&files()).as_slice(), 200_000).unwrap(), files());
    }

    #[test]
    fn members_of_a_stream_are_joined() {
        let mut text = String::new();
        gunzip([gzip(b"a"), gzip(b"b")].concat().as_slice()).read_to_string(&mut text).unwrap();
        assert_eq!(text, "ab");
    }

    #[test]
    fn bad_archives_are_refused() {
        let error = |bytes: &[u8], limit| read(bytes, limit).unwrap_err().to_string();
        let archive = write(&files());
        assert_eq!(error(&archive, 50_000), "it unpacks to more than 50000 bytes");
        assert_eq!(error(&archive[..archive.len() - 4], 200_000), "the gzip stream ends early");
        assert_eq!(error(b"<html>", 200_000), "it is not valid gzip");
        let deep = write(&[("a/".repeat(MAX_NAMES) + "a", Vec::new())].into());
        assert_eq!(error(&deep, 1 << 21), "its paths have more than 500000 names");
        let mut header = Header::new_gnu();
        header.as_old_mut().name[..4].copy_from_slice(b"../a");
        header.set_size(0);
        header.set_cksum();
        assert_eq!(
            error(&gzip(header.as_bytes()), 200_000),
            "the path \"../a\" leaves the archive"
        );
    }
}
