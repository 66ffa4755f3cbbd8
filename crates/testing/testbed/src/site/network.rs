//! The site's network namespace, for sockets of this process.

use std::fs::File;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use anyhow::anyhow;
use ureq::{Agent, tls::TlsConfig};

#[derive(Clone)]
pub(crate) struct Network(Arc<File>);

impl Network {
    pub fn of(process: u32) -> anyhow::Result<Self> {
        Ok(Self(Arc::new(File::open(format!("/proc/{process}/ns/net"))?)))
    }

    /// Runs `act` on a thread in the namespace. Sockets stay in the namespace that created them.
    pub fn inside<T: Send>(
        &self,
        act: impl FnOnce() -> anyhow::Result<T> + Send,
    ) -> anyhow::Result<T> {
        thread::scope(|scope| {
            let entered = scope.spawn(|| enter(&self.0).and_then(|()| act()));
            entered.join().unwrap_or_else(|_| Err(anyhow!("a thread in the site panicked")))
        })
    }
}

/// An HTTP client that ignores the machine's proxy. Use it only [inside](Network::inside) the site.
pub(crate) fn client(tls: TlsConfig, timeout: Duration) -> Agent {
    Agent::config_builder().proxy(None).tls_config(tls).timeout_global(Some(timeout)).build().into()
}

#[cfg(target_os = "linux")]
fn enter(namespace: &File) -> anyhow::Result<()> {
    use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
    use std::os::fd::AsFd as _;
    Ok(move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network))?)
}

#[cfg(not(target_os = "linux"))]
fn enter(_: &File) -> anyhow::Result<()> {
    Err(anyhow!("real nodes need Linux"))
}
