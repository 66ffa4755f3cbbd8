//! The hub's process. Its store and its directory outlive it.

use std::{path::PathBuf, sync::Arc, time::Duration};

use http::Request;
use kogge_apiserver::{ApiServer, User, pki::CurrentAuthority, serve};
use kogge_client::{Client, forward::ResponseBody};
use kogge_engine::recovery;
use kogge_hub::{Hub, InProcess, Options};
use kogge_members::pull::AgentCertificates;
use kogge_owners::tenancy::Tenancy;
use kogge_store::{Change, Embedded, Entry, Expect, Op, RangeQuery, Store as _};
use tokio::sync::watch;
use tower::{BoxError, service_fn};

use crate::{clock::now, disk::Disk, sockets};

/// The running hub, as agents and users reach it.
#[derive(Clone)]
pub struct Serving {
    pub hub: InProcess,
    server: ApiServer,
}

pub type Address = watch::Receiver<Option<Serving>>;

/// The hub's socket for programs.
pub struct Socket {
    kubeconfig: PathBuf,
    clusters: Vec<String>,
    authority: CurrentAuthority,
    listening: Option<serve::Serving>,
}

impl Socket {
    pub fn new(kubeconfig: PathBuf, clusters: Vec<String>) -> Self {
        Self { kubeconfig, clusters, authority: sockets::authority(), listening: None }
    }
}

pub struct HubHost {
    pub store: Arc<Embedded>,
    tenancy: Tenancy,
    /// The store as the running hub sees it.
    pub disk: Option<Arc<Disk>>,
    id: uuid::Uuid,
    dir: PathBuf,
    process: Option<Hub>,
    pub socket: Option<Socket>,
    address: watch::Sender<Option<Serving>>,
}

impl HubHost {
    pub fn new(dir: PathBuf, tenancy: Tenancy) -> Self {
        std::fs::create_dir_all(&dir).unwrap();
        Self {
            store: Arc::new(Embedded::in_memory()),
            tenancy,
            disk: None,
            id: uuid::Uuid::new_v4(),
            dir,
            process: None,
            socket: None,
            address: watch::Sender::new(None),
        }
    }

    pub async fn start(&mut self) {
        let disk = Arc::new(Disk::new(self.store.clone(), self.id));
        let options = Options::new(disk.clone(), now, self.dir.clone());
        let options = Options { tenancy: self.tenancy.clone(), ..options };
        // The hub has its own routes only if it can issue certificates.
        let life = Duration::from_hours(24);
        let certificates = self
            .socket
            .as_ref()
            .map(|it| AgentCertificates { authority: it.authority.clone(), life });
        let hub = Hub::start_with(options, certificates).await.unwrap();
        if let Some(Socket { kubeconfig, clusters, listening, .. }) = &mut self.socket {
            *listening =
                Some(sockets::serve(hub.server(), hub.extensions(), kubeconfig, clusters).await);
        }
        let serving = Serving { hub: hub.in_process(), server: hub.server().clone() };
        self.address.send_replace(Some(serving));
        self.process = Some(hub);
        self.disk = Some(disk);
    }

    pub fn kill(&mut self) {
        if let Some(disk) = self.disk.take() {
            // Its remaining tasks must write nothing.
            disk.fail_writes(1);
        }
        self.address.send_replace(None);
        self.process = None;
        if let Some(socket) = &mut self.socket {
            socket.listening = None;
        }
    }

    pub fn running(&self) -> Option<InProcess> {
        self.process.as_ref().map(Hub::in_process)
    }

    pub fn address(&self) -> Address {
        self.address.subscribe()
    }

    /// A client of the administrator, which reaches each later process of the hub too. The hub does
    /// not take its requests for its own, so they pass admission and see the fleet view.
    pub fn client(&self) -> Client {
        let address = self.address();
        let user = Arc::new(sockets::admin());
        kogge_client::from_service(service_fn(move |request: Request<ResponseBody>| {
            let server = address.borrow().as_ref().map(|it| it.server.clone());
            let user = user.clone();
            async move {
                Ok::<_, BoxError>(server.ok_or("the hub is down")?.handle(user, request).await)
            }
        }))
    }

    /// A client with the view of the running hub's controllers.
    pub fn own_client(&self) -> Client {
        let hub = self.process.as_ref().expect("the hub runs");
        kogge_client::from_service(hub.server().local(User::system(kogge_engine::HUB_USER)))
    }

    /// The text of the running hub's `/metrics`.
    pub fn metrics(&self) -> String {
        self.process.as_ref().expect("the hub runs").server().metrics().text()
    }

    pub fn copy_store(&self) -> Vec<Entry> {
        let all = RangeQuery { prefix: String::new(), after: None, limit: 0, at: None };
        self.store.range(&all).unwrap().entries
    }

    /// Replaces the store by a copy, so that the next start begins a recovery.
    pub async fn restore(&mut self, copy: Vec<Entry>) {
        self.store = Arc::new(Embedded::in_memory());
        for Entry { key, value, .. } in copy {
            let put = Op { key, expect: Expect::Absent, change: Change::Put(value) };
            self.store.txn(vec![put]).await.unwrap();
        }
        let mark = recovery::Recovering { since: now(), why: "restored".into(), epoch: 0 };
        recovery::mark(&self.dir, &mark).unwrap();
    }
}
