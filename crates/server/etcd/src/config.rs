//! The addresses of etcd, and the files for TLS.

use std::{path::PathBuf, str::FromStr, time::Duration};

use http::Uri;
use kogge_client::{Address, Stream};

/// The URL of one member of etcd.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Server {
    pub(crate) origin: Uri,
    pub address: Address,
}

impl Server {
    pub fn uses_tls(&self) -> bool {
        self.origin.scheme_str() == Some("https")
    }
}

impl FromStr for Server {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let wrong = || "it must be a URL with a port, such as https://etcd-1:2379".to_owned();
        let origin: Uri = text.trim().parse().map_err(|_| wrong())?;
        let is_plain = matches!(origin.scheme_str(), Some("http" | "https"))
            && origin.port().is_some()
            && origin.path() == "/"
            && origin.query().is_none()
            && !text.contains('@');
        let address = text.trim().parse().ok().filter(|_| is_plain).ok_or_else(wrong)?;
        Ok(Self { origin, address })
    }
}

#[derive(Clone, Debug)]
pub struct Config {
    /// At least one.
    pub servers: Vec<Server>,
    pub ca_file: Option<PathBuf>,
    /// The files of the client's certificate and of its key.
    pub identity_files: Option<(PathBuf, PathBuf)>,
    /// The start of all keys, without a last slash.
    pub prefix: String,
    /// The age of the history that a compaction keeps. With zero the hub does not compact.
    pub compaction: Duration,
}

impl Config {
    /// Reads the files each time, so that a renewed certificate needs no restart.
    pub(crate) async fn dial(&self, server: &Server) -> Result<Box<dyn Stream>, String> {
        let read = |flag: &str, path: &PathBuf| {
            kogge_files::read_text(path)
                .map(String::into_bytes)
                .map_err(|error| format!("could not read {flag} {}: {error}", path.display()))
        };
        let ca = self.ca_file.as_ref().map(|it| read("--etcd-cafile", it)).transpose()?;
        let identity = match &self.identity_files {
            Some((certificate, key)) => {
                Some((read("--etcd-certfile", certificate)?, read("--etcd-keyfile", key)?))
            }
            None => None,
        };
        let identity = identity.as_ref().map(|(certificate, key)| (&certificate[..], &key[..]));
        kogge_client::connect_http2(&server.origin, ca.as_deref(), identity).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn server_needs_a_scheme_and_a_port() {
        assert_eq!(" https://[::1]:2379/".parse::<Server>().unwrap().address.dial, "[::1]:2379");
        for wrong in ["", "a:2379", "https://a", "unix://a:1", "http://a:1/v3", "http://u:p@a:1"] {
            assert!(wrong.parse::<Server>().is_err(), "{wrong}");
        }
    }
}
