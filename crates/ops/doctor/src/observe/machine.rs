//! Reads the state of this machine: a data directory, its disk, ports and programs.

use std::{
    env,
    fs::{self, File, TryLockError},
    io,
    net::{SocketAddr, TcpListener, UdpSocket},
    os::unix::fs::{MetadataExt as _, PermissionsExt as _},
    path::{Path, PathBuf},
};

use jiff::Timestamp;
use kogge_model::object;
use rustix::fs::{Access as Mode, access, statvfs};
use tokio::process::Command;

use super::{
    Clock, Fact,
    connection::{Certificate, certificates},
    limited,
};

/// The data directory of a hub, and the addresses on which it will listen.
pub struct HubSetup<'a> {
    pub dir: &'a Path,
    /// Relative to `dir`.
    pub private_files: &'a [&'a str],
    pub api: SocketAddr,
    pub gossip: SocketAddr,
}

pub struct Machine {
    pub now: Timestamp,
    pub directory: Directory,
    /// The hub's certificate authority.
    pub authority: Fact<Certificate>,
    /// The directory for temporary files, and the error if it is not writable.
    pub temporary: (PathBuf, Option<String>),
    /// The ports of the API and of the gossip.
    pub ports: Fact<[Port; 2]>,
    pub helm: Program,
    /// The reason why the hub would not use that helm.
    pub helm_fault: Option<String>,
    pub kustomize: Program,
}

pub struct Directory {
    pub path: PathBuf,
    pub exists: bool,
    /// The reason why this user cannot write the directory or one of its files.
    pub fault: Option<String>,
    /// The directory and its private files, if other users can read them.
    pub exposed: Vec<PathBuf>,
    pub free_bytes: Fact<u64>,
    /// Whether a process holds the lock.
    pub is_in_use: Fact<bool>,
}

pub struct Port {
    pub address: SocketAddr,
    pub error: Option<io::Error>,
}

/// The version of a program. `None` if it is not on the PATH.
pub type Program = Option<Fact<String>>;

pub async fn machine(setup: &HubSetup<'_>, now: Clock) -> Machine {
    let dir = setup.dir;
    let directory = directory(dir, "hub/store/lock", setup.private_files);
    let ports = match &directory.is_in_use {
        Ok(false) => Ok(ports(setup.api, setup.gossip)),
        Ok(true) => Err("the running hub holds its ports".to_owned()),
        Err(error) => Err(error.clone()),
    };
    let kustomize = async {
        match version("kustomize", &["version"]).await {
            None => {
                kubectl("/kustomizeVersion").await.map(|found| found.map(|it| it + " in kubectl"))
            }
            found => found,
        }
    };
    let (helm, usable, kustomize) = tokio::join!(
        version("helm", &["version", "--template={{.Version}}"]),
        kogge_release::helm::Program::find(),
        kustomize,
    );
    let pem = fs::read(dir.join("hub/pki/ca.crt"));
    let pem = pem.map_err(|it| format!("could not read hub/pki/ca.crt: {it}"));
    let first = |pem: Vec<u8>| certificates(&pem).into_iter().next();
    let authority = pem.and_then(|it| first(it).ok_or("hub/pki/ca.crt is invalid".to_owned()));
    let temporary = (env::temp_dir(), unwritable(&env::temp_dir()));
    let helm_fault = usable.err();
    Machine { now: now(), directory, authority, temporary, ports, helm, helm_fault, kustomize }
}

/// Examines a data directory, which need not exist yet. The paths of files are relative to it.
pub fn directory(path: &Path, lock: &str, private: &[&str]) -> Directory {
    let path: PathBuf = std::path::absolute(path).unwrap_or(path.into()).components().collect();
    let nearest = path.ancestors().find(|it| it.exists()).unwrap_or(&path);
    let files: Vec<PathBuf> =
        private.iter().map(|it| path.join(it)).filter(|it| it.exists()).collect();
    let fault = if nearest.is_dir() {
        let of_file = |it: &PathBuf| unwritable(it).or_else(|| left_by_root(it, &path));
        unwritable(nearest).or_else(|| files.iter().find_map(of_file))
    } else {
        Some(format!("{} is not a directory", nearest.display()))
    };
    let has =
        |file: &Path, bits| fs::metadata(file).is_ok_and(|it| it.permissions().mode() & bits != 0);
    // Kubernetes gives a pod's group access to the files of a volume.
    let exposed = files.into_iter().filter(|it| has(it, 0o007));
    let exposed = has(&path, 0o077).then(|| path.clone()).into_iter().chain(exposed).collect();
    let free_bytes = statvfs(nearest).map(|it| it.f_bavail.saturating_mul(it.f_frsize));
    let free_bytes = free_bytes.map_err(|it| it.to_string());
    let is_in_use = is_locked(&path.join(lock));
    Directory { exists: path.exists(), path, fault, exposed, free_bytes, is_in_use }
}

fn unwritable(path: &Path) -> Option<String> {
    let error = access(path, Mode::READ_OK | Mode::WRITE_OK).err()?;
    Some(format!("this user cannot write {}: {error}", path.display()))
}

/// Reports a file that a start with sudo has left. `unwritable` misses it if the doctor runs as
/// root.
fn left_by_root(file: &Path, dir: &Path) -> Option<String> {
    let is_roots = |path: &Path| fs::metadata(path).is_ok_and(|it| it.uid() == 0);
    let fault = format!("{} belongs to root, and its directory does not", file.display());
    (is_roots(file) && !is_roots(dir)).then_some(fault)
}

fn is_locked(path: &Path) -> Fact<bool> {
    use io::ErrorKind::{NotADirectory, NotFound};
    match File::open(path).map_err(TryLockError::Error).and_then(|it| it.try_lock_shared()) {
        Ok(()) => Ok(false),
        Err(TryLockError::WouldBlock) => Ok(true),
        Err(TryLockError::Error(it)) if matches!(it.kind(), NotFound | NotADirectory) => Ok(false),
        Err(TryLockError::Error(it)) => Err(format!("could not read {}: {it}", path.display())),
    }
}

fn ports(api: SocketAddr, gossip: SocketAddr) -> [Port; 2] {
    let both = TcpListener::bind(gossip).and_then(|_| UdpSocket::bind(gossip));
    [
        Port { address: api, error: TcpListener::bind(api).err() },
        Port { address: gossip, error: both.err() },
    ]
}

/// Returns one of the versions that kubectl prints.
pub async fn kubectl(pointer: &str) -> Program {
    let text = version("kubectl", &["version", "--client", "--output=json"]).await?;
    let versions =
        text.and_then(|printed| serde_json::from_str(&printed).map_err(|it| it.to_string()));
    Some(versions.map(|it| object::text(&it, pointer).to_owned()))
}

async fn version(program: &str, args: &[&str]) -> Program {
    let mut command = Command::new(program);
    command.args(args).kill_on_drop(true);
    match limited(async { Ok(command.output().await) }).await {
        Ok(Err(error)) if error.kind() == io::ErrorKind::NotFound => None,
        Ok(Ok(output)) if output.status.success() => {
            Some(Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned()))
        }
        Ok(Ok(output)) => Some(Err(output.status.to_string())),
        Ok(Err(error)) => Some(Err(error.to_string())),
        Err(error) => Some(Err(error)),
    }
}
