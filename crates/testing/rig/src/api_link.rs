//! An agent's way to its cluster's API server, which a test can cut.

use std::sync::{
    Arc, Mutex,
    atomic::{AtomicBool, Ordering},
};

use http::{Method, Request};
use kogge_apiserver::{ApiServer, User};
use kogge_client::{Client, forward::ResponseBody};
use tower::{BoxError, ServiceExt as _, service_fn};

use crate::counter::Counter;

/// The requests other than GET that have reached a server, as `METHOD PATH`.
pub type Writes = Arc<Mutex<Vec<String>>>;

pub struct ApiLink {
    pub client: Client,
    is_cut: Arc<AtomicBool>,
}

impl ApiLink {
    /// Needs the context of the runtime.
    pub fn to(server: &ApiServer, writes: Option<Writes>, requests: Counter) -> Self {
        let is_cut = Arc::new(AtomicBool::new(false));
        let local = server.local(User::system("user"));
        let state = is_cut.clone();
        let send = move |request: Request<ResponseBody>| {
            if let Some(writes) = writes.as_ref().filter(|_| request.method() != Method::GET) {
                writes.lock().unwrap().push(format!("{} {}", request.method(), request.uri()));
            }
            if is_about_objects(request.uri().path()) {
                requests.add(request.method().as_str(), 1);
            }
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

/// The agent's probes and its discovery come with time alone.
fn is_about_objects(path: &str) -> bool {
    let parts = path.matches('/').count();
    let has_resource = path.starts_with("/api/") && parts > 2 || parts > 3;
    has_resource && path != "/api/v1/namespaces/kube-system"
}
