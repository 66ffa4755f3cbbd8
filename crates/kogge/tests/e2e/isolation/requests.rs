//! Each route is authorized before its body is read, and counts against the limits.

use std::{
    io::{BufRead as _, BufReader, Write as _},
    net::TcpStream,
    sync::Arc,
};

use kogge_testkit::{Api, SOON};
use serde_json::json;
use tokio_rustls::rustls::{
    ClientConfig, ClientConnection, RootCertStore, StreamOwned,
    crypto::ring,
    pki_types::{CertificateDer, pem::PemObject as _},
};

use super::{account, hub_or_skip, with_token};

type Stream = BufReader<StreamOwned<ClientConnection, TcpStream>>;

/// The hub has started to read the body.
const CONTINUE: u16 = 100;

struct Caller {
    address: String,
    config: Arc<ClientConfig>,
}

impl Caller {
    fn of(hub: &Api) -> Self {
        let pem = hub.kubectl("get --raw /kogge/v1/authority").ok();
        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from_pem_slice(pem.as_bytes()).unwrap()).unwrap();
        let config = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()));
        let config = config.with_safe_default_protocol_versions().unwrap();
        let url = hub.kubectl("config view --minify -o jsonpath={..server}").ok();
        let config = Arc::new(config.with_root_certificates(roots).with_no_client_auth());
        Self { address: url.replace("https://", ""), config }
    }

    /// Sends the head of a request, and announces a body. The request lasts as long as the stream.
    fn begin(&self, request: &str, headers: &str, length: usize) -> (u16, Stream) {
        let tls = ClientConnection::new(self.config.clone(), "127.0.0.1".try_into().unwrap());
        let tcp = TcpStream::connect(&self.address).unwrap();
        tcp.set_read_timeout(Some(SOON)).unwrap();
        let mut stream = BufReader::new(StreamOwned::new(tls.unwrap(), tcp));
        let head = format!(
            "{request} HTTP/1.1\r\nHost: hub\r\n{headers}Expect: 100-continue\r\n\
             Content-Length: {length}\r\n\r\n"
        );
        stream.get_mut().write_all(head.as_bytes()).unwrap();
        (status(&mut stream), stream)
    }

    fn post(&self, path: &str, token: &str, body: &str) -> u16 {
        let (code, mut stream) = self.begin(&format!("POST {path}"), &bearer(token), body.len());
        assert_eq!(code, CONTINUE, "{path}");
        stream.get_mut().write_all(body.as_bytes()).unwrap();
        status(&mut stream)
    }
}

fn status(stream: &mut Stream) -> u16 {
    let line = stream.lines().map(Result::unwrap).find(|it| it.starts_with("HTTP/1.1 "));
    line.unwrap()[9..12].parse().unwrap()
}

fn bearer(token: &str) -> String {
    format!("Authorization: Bearer {token}\r\n")
}

#[test]
fn every_route_refuses_callers_without_rights_before_the_body() {
    let Some(running) = hub_or_skip(&[]) else { return };
    let hub = running.api.clone();
    let caller = Caller::of(&hub);
    let printed = hub.kogge("token create").ok();
    let bootstrap = printed.split_whitespace().find(|it| it.matches('.').count() == 2).unwrap();
    for user in ["--user=kogge:backup", "--serviceaccount=bank:root"] {
        let name = &user[2..6];
        hub.kubectl(format!("create clusterrolebinding {name} --clusterrole=cluster-admin {user}"))
            .ok();
    }
    let backup = bearer(&account(&hub, "bank", "root")) + "Impersonate-User: kogge:backup\r\n";
    let callers = [
        ("anonymous", String::new()),
        ("no role", bearer(&account(&hub, "shop", "none"))),
        ("bootstrap token", bearer(bootstrap.rsplit_once('.').unwrap().0)),
        ("kogge:backup", backup),
    ];
    let mut allowed = Vec::new();
    for (method, path) in kogge_hub::routes() {
        let request = format!("{method} {}", path.replace('*', "pods"));
        let is_public = ["/kogge/v1/authority", "/kogge/v1/identity"].contains(&path);
        for (name, headers) in callers.iter().filter(|_| !is_public) {
            let (code, _) = caller.begin(&request, headers, 10);
            allowed.extend((code != 403).then(|| format!("{name}: {request}: {code}")));
        }
    }
    assert_eq!(allowed, [""; 0]);
    assert_ne!(caller.begin("POST /ui/sign-out", "", 10).0, CONTINUE);
}

#[test]
fn accounts_of_a_namespace_have_one_share_on_all_routes() {
    let flags = ["--max-mutating-requests-inflight=4"];
    let Some(running) = hub_or_skip(&flags) else { return };
    let hub = running.api.clone();
    let caller = Caller::of(&hub);
    hub.kubectl("create clusterrolebinding all --clusterrole=edit --group=system:serviceaccounts")
        .ok();
    let [first, second] = ["a", "b"].map(|it| bearer(&account(&hub, "shop", it)));
    let create = "POST /api/v1/namespaces/shop/configmaps";
    let (code, _unfinished) = caller.begin(create, &first, 10);
    assert_eq!(code, CONTINUE);
    let codes = [create, "POST /kogge/v1/plan"].map(|it| caller.begin(it, &second, 10).0);
    assert_eq!(codes, [429, 429]);
    assert_eq!(caller.begin(create, &bearer(&account(&hub, "bank", "a")), 10).0, CONTINUE);
}

#[test]
fn bodies_are_limited_by_their_values() {
    let Some(running) = hub_or_skip(&[]) else { return };
    let hub = running.api.clone();
    let caller = Caller::of(&hub);
    let token = account(&hub, "shop", "ci");
    hub.kubectl("create rolebinding ci -n shop --clusterrole=edit --serviceaccount=shop:ci").ok();
    let plan = |objects: &[String]| {
        let manifests = objects.iter().map(|it| format!(r#"{{"place":"a.yaml","value":{it}}}"#));
        let manifests = manifests.collect::<Vec<_>>().join(",");
        let body = format!(r#"{{"files":{{"namespace":"shop","manifests":[{manifests}]}}}}"#);
        caller.post("/kogge/v1/plan", &token, &body)
    };
    let dense = |count| format!(r#"{{"a":[{}1]}}"#, "1,".repeat(count));
    let codes = [
        plan(&[dense(250_000)]),
        plan(&vec![dense(200_000); 11]),
        caller.post("/api/v1/namespaces/shop/configmaps", &token, &dense(250_000)),
    ];
    assert_eq!(codes, [413; 3]);

    // Parsed at once, these 30 MB would need more than 2 GiB.
    let maps = format!(r#"{{"a":[{}1]}}"#, r#"{"a":1},"#.repeat(100_000));
    assert_eq!(plan(&vec![maps; 38]), 413);
    if let Ok((_, peak)) = kogge_testkit::usage::memory_mib(running.process.pid()) {
        assert!(peak < 512, "{peak} MiB");
    }

    // Rights in one namespace are enough for a plan.
    let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "web"}});
    std::fs::write(hub.kubeconfig.with_file_name("a.json"), map.to_string()).unwrap();
    let printed = with_token(&hub, &token).kogge("plan -n shop -f a.json").ok();
    assert!(printed.contains("configmap/web"), "{printed}");
}

#[test]
fn token_of_32_kb_reaches_the_authentication() {
    let Some(running) = hub_or_skip(&[]) else { return };
    let hub = running.api.clone();
    with_token(&hub, &"a".repeat(40_000)).kubectl("get --raw /api").fails("must be logged in");
}
