//! An agent's way to its cluster's API server, which a test can cut.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use kogge_apiserver::{ApiServer, User};
use kogge_client::Client;
use tower::{BoxError, ServiceExt as _, service_fn};

pub struct ApiLink {
    pub client: Client,
    is_cut: Arc<AtomicBool>,
}

impl ApiLink {
    /// Needs the context of the runtime.
    pub fn to(server: &ApiServer) -> Self {
        let is_cut = Arc::new(AtomicBool::new(false));
        let local = server.local(User::system("user"));
        let state = is_cut.clone();
        let send = move |request| {
            let server = (!state.load(Ordering::Relaxed)).then(|| local.clone());
            async move {
                let server = server.ok_or("the connection timed out")?;
                server.oneshot(request).await.map_err(BoxError::from)
            }
        };
        Self { client: kogge_client::from_service(service_fn(send)), is_cut }
    }

    /// Running watches end too.
    pub fn set_cut(&self, is_cut: bool) {
        self.is_cut.store(is_cut, Ordering::Relaxed);
        self.client.reconnect();
    }
}
