//! The address in a server's URL.

use std::str::FromStr;

use http::Uri;

use crate::error::ConnectError;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Address {
    /// `host:port`, to dial.
    pub dial: String,
    /// The name that the server's certificate must have.
    pub host: String,
}

impl FromStr for Address {
    type Err = ConnectError;

    fn from_str(text: &str) -> Result<Self, ConnectError> {
        let wrong = || ConnectError::Url(text.to_owned());
        let url: Uri = text.parse().map_err(|_| wrong())?;
        let host = url.host().ok_or_else(wrong)?;
        let default = if url.scheme_str().ok_or_else(wrong)? == "http" { 80 } else { 443 };
        let dial = format!("{host}:{}", url.port_u16().unwrap_or(default));
        Ok(Self { dial, host: host.trim_matches(['[', ']']).to_owned() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_is_dialled_at_its_port() {
        for (url, address, host) in [
            ("https://hub.example:6443", "hub.example:6443", "hub.example"),
            ("https://hub.example/path", "hub.example:443", "hub.example"),
            ("https://[::1]:7/", "[::1]:7", "::1"),
            ("http://10.0.0.1", "10.0.0.1:80", "10.0.0.1"),
        ] {
            let want = Address { dial: address.to_owned(), host: host.to_owned() };
            assert_eq!(url.parse::<Address>().unwrap(), want);
        }
        for url in ["hub", "hub.example:6443", ""] {
            let error = url.parse::<Address>().unwrap_err();
            assert_eq!(error.to_string(), format!("{url:?} is not a URL with a scheme and a host"));
        }
    }
}
