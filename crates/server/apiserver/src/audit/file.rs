//! The log file. It contains whole lines only, and is rotated when it is full.

use std::{
    fs::{self, File, OpenOptions},
    io::{self, Read as _, Seek as _, SeekFrom, Write as _},
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
    time::Duration,
};

use jiff::{Timestamp, civil::DateTime, tz::TimeZone};

/// The size of the log file, and which backups to keep.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The maximum size of a file in bytes.
    pub size: u64,
    /// The number of backups. `None` keeps all.
    pub backups: Option<usize>,
    /// The maximum age of backups. `None` keeps them forever.
    pub age: Option<Duration>,
}

/// The time in names of backups, as in kube-apiserver: `audit-2026-12-22T15-04-05.000.log`.
const BACKUP_TIME: &str = "%Y-%m-%dT%H-%M-%S.%3f";

pub(super) struct LogFile {
    path: PathBuf,
    file: File,
    /// The size of all complete lines in bytes.
    length: u64,
    limits: Limits,
    now: fn() -> Timestamp,
}

impl LogFile {
    /// Opens the file for appending. Creates it if it is missing.
    pub fn open(path: &Path, limits: Limits, now: fn() -> Timestamp) -> io::Result<Self> {
        if let Some(directory) = path.parent() {
            fs::create_dir_all(directory)?;
        }
        let mut file = append(path)?;
        let mut length = file.seek(SeekFrom::End(0))?;
        if !ends_with_a_line(path, length)? {
            // The process or the machine stopped in the middle of a line. The partial line stays,
            // and the next one starts after it.
            file.write_all(b"\n")?;
            length += 1;
        }
        let log = Self { path: path.to_owned(), file, length, limits, now };
        log.prune()?;
        Ok(log)
    }

    /// Writes a line completely or not at all.
    pub fn write(&mut self, line: &[u8]) -> io::Result<()> {
        let added = line.len() as u64;
        if self.length > 0 && self.length + added > self.limits.size {
            self.rotate()?;
        }
        if let Err(error) = self.file.write_all(line) {
            self.file.set_len(self.length)?;
            return Err(error);
        }
        self.length += added;
        Ok(())
    }

    fn rotate(&mut self) -> io::Result<()> {
        if let Some(directory) = self.path.parent() {
            fs::create_dir_all(directory)?;
        }
        match fs::rename(&self.path, self.backup_path()?) {
            // The file was moved or deleted, or the last rotation could not open the new one.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            renamed => renamed?,
        }
        self.file = append(&self.path)?;
        self.length = 0;
        self.prune()
    }

    /// The name of the next backup. It sorts after all others, even if the clock was set back.
    fn backup_path(&self) -> io::Result<PathBuf> {
        let newest = self.backups()?.into_iter().map(|(time, _)| time).max();
        let next = newest.map(|it| it + Duration::from_millis(1));
        let time = next.map_or((self.now)(), |it| it.max((self.now)()));
        Ok(self.path.with_file_name(self.name_with(&format!("-{}", time.strftime(BACKUP_TIME)))))
    }

    /// The name of the file with `middle` before its extension.
    fn name_with(&self, middle: &str) -> String {
        let part =
            |it: Option<&std::ffi::OsStr>| it.unwrap_or_default().to_string_lossy().into_owned();
        let extension = part(self.path.extension());
        let dot = if extension.is_empty() { "" } else { "." };
        format!("{}{middle}{dot}{extension}", part(self.path.file_stem()))
    }

    /// Removes backups beyond the limits.
    fn prune(&self) -> io::Result<()> {
        let mut backups = self.backups()?;
        backups.sort_by(|a, b| b.cmp(a));
        let oldest = self.limits.age.and_then(|it| (self.now)().checked_sub(it).ok());
        for (i, (time, path)) in backups.iter().enumerate() {
            let is_too_many = self.limits.backups.is_some_and(|it| it <= i);
            if is_too_many || oldest.is_some_and(|it| *time < it) {
                fs::remove_file(path)?;
            }
        }
        Ok(())
    }

    fn backups(&self) -> io::Result<Vec<(Timestamp, PathBuf)>> {
        let whole = self.name_with("-\0");
        let (start, end) = whole.split_once('\0').expect("it was put there");
        let directory = self.path.parent().filter(|it| !it.as_os_str().is_empty());
        let mut backups = Vec::new();
        for entry in fs::read_dir(directory.unwrap_or(Path::new(".")))? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            let time = name.strip_prefix(start).and_then(|it| it.strip_suffix(end));
            let time = time.and_then(|it| DateTime::strptime(BACKUP_TIME, it).ok());
            if let Some(time) = time.and_then(|it| it.to_zoned(TimeZone::UTC).ok()) {
                backups.push((time.timestamp(), entry.path()));
            }
        }
        Ok(backups)
    }
}

fn append(path: &Path) -> io::Result<File> {
    OpenOptions::new().append(true).create(true).mode(0o600).open(path)
}

fn ends_with_a_line(path: &Path, length: u64) -> io::Result<bool> {
    // A device or a pipe has no length.
    if length == 0 {
        return Ok(true);
    }
    let mut file = File::open(path)?;
    file.seek(SeekFrom::End(-1))?;
    let mut last = [0];
    file.read_exact(&mut last)?;
    Ok(last == *b"\n")
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    const DAY: Duration = Duration::from_hours(24);

    fn now() -> Timestamp {
        "2026-12-22T15:00:00Z".parse().unwrap()
    }

    fn open(dir: &Path, limits: Limits) -> LogFile {
        LogFile::open(&dir.join("audit.log"), limits, now).unwrap()
    }

    fn names(dir: &Path) -> Vec<String> {
        let names = dir.read_dir().unwrap().map(|it| it.unwrap().file_name());
        let mut names: Vec<String> = names.map(|it| it.into_string().unwrap()).collect();
        names.sort();
        names
    }

    #[test]
    fn full_file_is_rotated() {
        let dir = tempfile::tempdir().unwrap();
        let mut log = open(dir.path(), Limits { size: 10, backups: Some(2), age: None });
        for number in 0..9 {
            log.write(format!("line {number}\n").as_bytes()).unwrap();
        }
        let kept =
            ["audit-2026-12-22T15-00-00.006.log", "audit-2026-12-22T15-00-00.007.log", "audit.log"];
        assert_eq!(names(dir.path()), kept);
        let text = |name: &str| fs::read_to_string(dir.path().join(name)).unwrap();
        assert_eq!(kept.map(text), ["line 6\n", "line 7\n", "line 8\n"]);
        let mode = dir.path().join("audit.log").metadata().unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
    }

    #[test]
    fn missing_file_is_created_again() {
        let dir = tempfile::tempdir().unwrap();
        let logs = dir.path().join("logs");
        let mut log = open(&logs, Limits { size: 10, backups: None, age: None });
        log.write(b"line 0\n").unwrap();
        fs::rename(logs.join("audit.log"), dir.path().join("moved")).unwrap();
        log.write(b"line 1\n").unwrap();
        assert_eq!(names(&logs), ["audit.log"]);
        fs::remove_dir_all(&logs).unwrap();
        log.write(b"line 2\n").unwrap();
        assert_eq!(fs::read_to_string(logs.join("audit.log")).unwrap(), "line 2\n");
    }

    #[test]
    fn pruning_removes_only_old_backups() {
        let dir = tempfile::tempdir().unwrap();
        let old = [
            "audit-2026-12-20T14-00-00.000.log",
            "audit-2026-12-21T16-00-00.000.log",
            "audit-a.log",
        ];
        for name in old {
            fs::write(dir.path().join(name), "").unwrap();
        }
        open(dir.path(), Limits { size: 10, backups: None, age: Some(DAY) });
        assert_eq!(names(dir.path()), [old[1], old[2], "audit.log"]);
    }

    #[test]
    fn partial_line_is_terminated() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("audit.log");
        fs::write(&path, "{\"kind\":").unwrap();
        open(dir.path(), Limits { size: 100, backups: None, age: None }).write(b"{}\n").unwrap();
        assert_eq!(fs::read_to_string(path).unwrap(), "{\"kind\":\n{}\n");
    }
}
