//! An S3 server on loopback (moto), and a [`Proxy`] that plays the faults of a bucket.

mod proxy;

use std::{
    io::{Read as _, Write as _},
    net::{SocketAddr, TcpStream},
    path::PathBuf,
    process::Command,
    time::Duration,
};

pub use proxy::{Fault, Proxy};

use crate::{Process, TempDir, kubectl, process::Leash, skip, wait_until};

/// The Python packages that `cargo xtask tools` installs. The extra `server` would add the
/// libraries of all other services of AWS.
pub const PACKAGES: [&str; 3] = ["moto[s3]==5.2.7", "flask==3.1.3", "flask-cors==6.0.5"];

/// A credentials file of AWS. moto accepts any key.
pub const CREDENTIALS: &str =
    "[default]\naws_access_key_id = test-key-id\naws_secret_access_key = test-secret-key\n";

/// The same credentials as environment variables.
pub const VARIABLES: [(&str, &str); 4] = [
    ("AWS_ACCESS_KEY_ID", "test-key-id"),
    ("AWS_SECRET_ACCESS_KEY", "test-secret-key"),
    ("AWS_REGION", "us-east-1"),
    ("AWS_EC2_METADATA_DISABLED", "true"),
];

/// The folder into which `cargo xtask tools` installs the [`PACKAGES`].
pub fn packages() -> PathBuf {
    kubectl::tools().join("moto-5.2.7")
}

/// A running server. It keeps its buckets in memory, and does not check signatures. All methods
/// panic if the server fails.
#[derive(Debug)]
pub struct Moto {
    address: SocketAddr,
    _process: Process,
    _dir: TempDir,
}

impl Moto {
    /// On `None` the test returns: see [`skip::unless`].
    #[track_caller]
    pub fn start_or_skip() -> Option<Self> {
        let found = Some(packages()).filter(|it| it.exists());
        let packages = skip::unless(found, "moto is missing; cargo xtask tools fetches it")?;
        let dir = TempDir::new().expect("a temporary folder");
        let mut command = Command::new("python3");
        command.args(["-m", "moto.server", "--host", "127.0.0.1", "--port", "0"]);
        command.env("PYTHONPATH", packages).envs(VARIABLES).current_dir(dir.path());
        let spawned = Process::spawn("moto", command, &dir.path().join("log"), Leash::Watchdog);
        let mut process = spawned.expect("python3 starts");
        const READY: &str = "Running on http://";
        process.wait_log(READY, Duration::from_mins(2));
        let address = wait_until(Duration::from_secs(10), "moto logs its address", || {
            process.log().split_once(READY)?.1.split_once('\n')?.0.trim().parse().ok()
        });
        Some(Self { address, _process: process, _dir: dir })
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    pub fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    pub fn create_bucket(&self, bucket: &str) {
        self.send("PUT", bucket);
    }

    pub fn put_empty(&self, bucket: &str, key: &str) {
        self.send("PUT", &format!("{bucket}/{key}"));
    }

    /// The first 1,000 keys of a bucket, sorted.
    pub fn keys(&self, bucket: &str) -> Vec<String> {
        let list = self.send("GET", &format!("{bucket}?list-type=2"));
        list.split("<Key>").filter_map(|it| Some(it.split_once("</Key>")?.0.to_owned())).collect()
    }

    /// The number of multipart uploads that are neither complete nor aborted.
    pub fn open_uploads(&self, bucket: &str) -> usize {
        self.send("GET", &format!("{bucket}?uploads")).matches("<UploadId>").count()
    }

    fn send(&self, method: &str, target: &str) -> String {
        // moto reads the service and the region from the authorization.
        let request = format!(
            "{method} /{target} HTTP/1.0\r\nHost: {}\r\nContent-Length: 0\r\nAuthorization: \
             AWS4-HMAC-SHA256 Credential=test-key-id/20260101/us-east-1/s3/aws4_request\r\n\r\n",
            self.address
        );
        let mut response = String::new();
        let sent = TcpStream::connect(self.address).and_then(|mut stream| {
            stream.write_all(request.as_bytes())?;
            stream.read_to_string(&mut response)
        });
        let is_ok = sent.is_ok() && response.split(' ').nth(1) == Some("200");
        assert!(is_ok, "{method} /{target}: {sent:?} {response}");
        response
    }
}
