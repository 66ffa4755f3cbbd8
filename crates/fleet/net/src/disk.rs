//! The files of a gossiping member: its incarnation and its table.
//!
//! The incarnation is written before it is used, unless the disk is too slow or fails.

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
};

use kogge_model::locks;

const INCARNATION: &str = "incarnation";
const TABLE: &str = "table";

#[derive(Clone)]
pub(crate) struct Disk {
    dir: Option<PathBuf>,
    /// The latest incarnation on disk, so that a slow write does not overwrite a newer one.
    written: Arc<Mutex<u64>>,
}

impl Disk {
    /// Without a directory nothing is stored. The first exchange with a member restores the table.
    pub fn open(dir: Option<&Path>) -> io::Result<Self> {
        if let Some(dir) = dir {
            fs::create_dir_all(dir)?;
        }
        Ok(Self { dir: dir.map(Path::to_owned), written: Arc::default() })
    }

    /// Reads the last incarnation and the table. They are 0 and empty at the first start.
    pub fn read(&self) -> io::Result<(u64, Vec<u8>)> {
        let read = |file: &str| match self.dir.as_ref().map(|it| fs::read(it.join(file))) {
            Some(Err(error)) if error.kind() != io::ErrorKind::NotFound => Err(error),
            Some(Ok(bytes)) => Ok(bytes),
            _ => Ok(Vec::new()),
        };
        let incarnation = String::from_utf8(read(INCARNATION)?).unwrap_or_default();
        Ok((incarnation.trim().parse().unwrap_or(0), read(TABLE)?))
    }

    /// Stores an incarnation. Durable when this returns.
    pub async fn write_incarnation(&self, incarnation: u64) -> io::Result<()> {
        let last = self.written.clone();
        self.write(INCARNATION, move |path| {
            let mut last = locks::lock(&last);
            if *last < incarnation {
                kogge_files::replace(path, format!("{incarnation}\n").as_bytes())?;
                *last = incarnation;
            }
            Ok(())
        })
        .await
    }

    pub async fn write_table(&self, table: Vec<u8>) -> io::Result<()> {
        self.write(TABLE, move |path| kogge_files::replace(path, &table)).await
    }

    async fn write(
        &self,
        file: &'static str,
        write: impl FnOnce(&Path) -> io::Result<()> + Send + 'static,
    ) -> io::Result<()> {
        let Some(path) = self.dir.as_ref().map(|it| it.join(file)) else { return Ok(()) };
        tokio::task::spawn_blocking(move || write(&path)).await.map_err(io::Error::other)?
    }
}
