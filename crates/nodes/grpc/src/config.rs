//! Reads the file that cluster-autoscaler takes as `--cloud-config`.

use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use http::Uri;
use kogge_model::{
    duration,
    yaml::{self, Reading},
};
use kogge_provider::{Error, ErrorKind};
use rustls::pki_types::ServerName;
use serde::Deserialize;

use crate::tls;

/// The default of cluster-autoscaler.
const TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Clone)]
pub(crate) struct Config {
    pub address: Address,
    /// `None` for a connection without TLS.
    pub tls: Option<tls::Files>,
    /// The time limit for connecting, and for each read.
    pub timeout: Duration,
}

#[derive(Clone)]
pub(crate) struct Address {
    /// The address as the file spells it.
    pub text: String,
    pub socket: Socket,
    /// The name that the server's certificate must have.
    pub name: ServerName<'static>,
    /// The scheme and the authority of requests.
    pub origin: Uri,
}

#[derive(Clone)]
pub(crate) enum Socket {
    Tcp(String, u16),
    Unix(PathBuf),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "fields such as address")]
struct Fields {
    address: String,
    key: Option<PathBuf>,
    cert: Option<PathBuf>,
    cacert: Option<PathBuf>,
    grpc_timeout: Option<String>,
}

impl Config {
    pub fn read(path: &Path) -> Result<Self, Error> {
        let invalid = |action: &str, why: String| {
            Error::new(ErrorKind::Invalid, format!("{action} {}: {why}", path.display()))
        };
        let bytes = fs::read(path).map_err(|error| invalid("could not read", error.to_string()))?;
        Self::parse(&bytes).map_err(|why| invalid("correct", why))
    }

    fn parse(bytes: &[u8]) -> Result<Self, String> {
        let documents = yaml::decode_text(bytes)
            .and_then(|text| yaml::documents(&text, Reading::Kubectl))
            .map_err(|error| error.to_string())?;
        let [document] = &documents[..] else {
            return Err("it must have one YAML document, with the field address".to_owned());
        };
        let fields: Fields =
            serde_path_to_error::deserialize(&document.value).map_err(|error| error.to_string())?;
        let tls = files(&fields)?;
        let address = Address::parse(&fields.address, tls.is_some())
            .ok_or("address: it must be HOST:PORT or unix:///PATH")?;
        let parse = |text: &str| duration::parse_go(text).filter(|it| !it.is_zero());
        let timeout = fields.grpc_timeout.as_deref().map_or(Some(TIMEOUT), parse);
        let timeout = timeout.ok_or("grpc_timeout: it must be a duration above 0, such as 10s")?;
        // The header of a request holds no more than eight digits.
        Ok(Self { address, tls, timeout: timeout.min(Duration::from_hours(24)) })
    }
}

/// cluster-autoscaler connects without TLS if only `cert` is missing. kogge refuses such a file.
fn files(fields: &Fields) -> Result<Option<tls::Files>, String> {
    let paths = [&fields.cert, &fields.key, &fields.cacert];
    let missing = match paths.map(|path| path.clone().filter(|it| !it.as_os_str().is_empty())) {
        [Some(cert), Some(key), Some(cacert)] => return Ok(Some(tls::Files { cert, key, cacert })),
        [None, None, None] => return Ok(None),
        [None, ..] => "cert",
        [_, None, _] => "key",
        [.., None] => "cacert",
    };
    Err(format!("{missing}: it is missing; TLS needs cert, key and cacert"))
}

impl Address {
    fn parse(text: &str, has_tls: bool) -> Option<Self> {
        let (socket, host, authority) = if let Some(path) = socket_path(text) {
            (Socket::Unix(path.into()), "localhost", "localhost".to_owned())
        } else {
            let (host, port) = text.rsplit_once(':')?;
            let port: u16 = port.parse().ok().filter(|port| *port != 0)?;
            let zoned = match host.strip_prefix('[') {
                Some(rest) => rest.strip_suffix(']')?,
                None if host.is_empty() => "localhost",
                None => Some(host).filter(|it| !it.contains(':'))?,
            };
            let host = zoned.split('%').next()?;
            let quoted = if host.contains(':') { format!("[{host}]") } else { host.to_owned() };
            (Socket::Tcp(zoned.to_owned(), port), host, format!("{quoted}:{port}"))
        };
        let scheme = if has_tls { "https" } else { "http" };
        let origin = format!("{scheme}://{authority}").parse().ok()?;
        Some(Self { text: text.to_owned(), socket, name: host.to_owned().try_into().ok()?, origin })
    }
}

fn socket_path(address: &str) -> Option<&str> {
    let rest = address.strip_prefix("unix:")?;
    Some(rest.strip_prefix("//").unwrap_or(rest)).filter(|path| path.starts_with('/'))
}
