//! Checks and corrects the capabilities of a server before gix reads them.

use std::any::Any;
use std::borrow::Cow;
use std::io;

use gix::bstr::BStr;
use gix_transport::client::blocking_io::{RequestWriter, SetServiceResponse, Transport};
use gix_transport::client::{Capabilities, Error, MessageKind, TransportWithoutIO, WriteMode};
use gix_transport::{Protocol, Service};

use super::Fault;
use crate::error::FetchError;

/// The reason why a repository with other hashes than SHA-1 is refused.
const OTHER_HASHES: &str = "it names its objects with SHA-256, and kogge supports only SHA-1";

pub(super) struct Checked {
    pub inner: Box<dyn Transport + Send>,
    /// Without credentials.
    pub url: String,
    pub fault: Fault,
}

impl Transport for Checked {
    fn handshake<'a>(
        &mut self,
        service: Service,
        parameters: &'a [(&'a str, Option<&'a str>)],
    ) -> Result<SetServiceResponse<'_>, Error> {
        let mut response = self.inner.handshake(service, parameters)?;
        let format = response.capabilities.capability("object-format");
        if format.and_then(|it| it.value()).is_some_and(|it| it == "sha256") {
            self.fault
                .note(FetchError::Protocol { url: self.url.clone(), source: OTHER_HASHES.into() });
            return Err(io::Error::other(OTHER_HASHES).into());
        }
        if response.actual_protocol != Protocol::V2
            && let Some(others) = without_relative_depth(&response.capabilities)
        {
            response.capabilities = others;
        }
        Ok(response)
    }

    fn request(
        &mut self,
        mode: WriteMode,
        end: MessageKind,
        trace: bool,
    ) -> Result<RequestWriter<'_>, Error> {
        self.inner.request(mode, end, trace)
    }
}

/// gix repeats `deepen-relative` in each request of protocol 0. git then sends the whole history.
fn without_relative_depth(all: &Capabilities) -> Option<Capabilities> {
    let others = all.iter().filter(|it| it.name() != "deepen-relative").map(|capability| {
        match capability.value() {
            Some(value) => format!("{}={value}", capability.name()),
            None => capability.name().to_string(),
        }
    });
    let line = format!("\0{}", others.collect::<Vec<_>>().join(" "));
    Some(Capabilities::from_bytes(line.as_bytes()).ok()?.0)
}

impl TransportWithoutIO for Checked {
    fn to_url(&self) -> Cow<'_, BStr> {
        self.inner.to_url()
    }

    fn supported_protocol_versions(&self) -> &[Protocol] {
        self.inner.supported_protocol_versions()
    }

    fn connection_persists_across_multiple_requests(&self) -> bool {
        self.inner.connection_persists_across_multiple_requests()
    }

    fn configure(&mut self, config: &dyn Any) -> Result<(), gix::Error> {
        self.inner.configure(config)
    }
}
