//! A cluster's certificate authority, and the keys and kubeconfigs in the cluster's folder.

use std::fs;
use std::path::{Path, PathBuf};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_testkit::kube::{Identity, authority, sign};
use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
use rcgen::{Issuer, KeyPair};
use serde_json::json;

use super::addresses::Addresses;

const ADMINS: Option<&str> = Some("system:masters");

/// The kubeconfigs that `node.sh` reads, each with its user and group.
const USERS: [(&str, &str, Option<&str>); 4] = [
    ("kubeconfig", "admin", ADMINS),
    ("controllers.yaml", "system:kube-controller-manager", None),
    ("scheduler.yaml", "system:kube-scheduler", None),
    ("proxy.yaml", "system:kube-proxy", None),
];

pub(super) struct Keys {
    pub dir: PathBuf,
    pub addresses: Addresses,
    pub ca: String,
    pub admin: Identity,
    cluster: String,
    issuer: Issuer<'static, KeyPair>,
}

impl Keys {
    /// Creates the folder `site/cluster` with all keys of a new cluster.
    pub fn create(site: &Path, cluster: &str, addresses: Addresses) -> anyhow::Result<Self> {
        let key = KeyPair::generate()?;
        let service_accounts = KeyPair::generate()?;
        let ca = authority().self_signed(&key)?.pem();
        let ca_key = key.serialize_pem();
        let issuer = Issuer::new(authority(), key);
        let node = addresses.node(1).to_string();
        let service = addresses.service(1).to_string();
        let names = [&node, &service, "kubernetes.default.svc"];
        let server = sign(&issuer, "kube-apiserver", None, &names, ServerAuth)?;
        let admin = sign(&issuer, "admin", ADMINS, &[], ClientAuth)?;
        let dir = site.join(cluster);
        fs::create_dir(&dir)?;
        for (file, content) in [
            ("ca.crt", &ca),
            ("ca.key", &ca_key),
            ("server.crt", &server.cert),
            ("server.key", &server.key),
            ("admin.crt", &admin.cert),
            ("admin.key", &admin.key),
            ("sa.pub", &service_accounts.public_key_pem()),
            ("sa.key", &service_accounts.serialize_pem()),
        ] {
            fs::write(dir.join(file), content)?;
        }
        let keys = Self { dir, addresses, ca, admin, cluster: cluster.to_owned(), issuer };
        for (file, user, group) in USERS {
            keys.write_kubeconfig(&keys.dir.join(file), user, group)?;
        }
        Ok(keys)
    }

    /// Writes a kubeconfig whose context has the name of the cluster.
    pub fn write_kubeconfig(
        &self,
        path: &Path,
        user: &str,
        group: Option<&str>,
    ) -> anyhow::Result<()> {
        let name = &self.cluster;
        let identity = sign(&self.issuer, user, group, &[], ClientAuth)?;
        let config = json!({
            "apiVersion": "v1", "kind": "Config", "current-context": name,
            "contexts": [{"name": name, "context": {"cluster": name, "user": name}}],
            "clusters": [{"name": name, "cluster": {
                "server": self.addresses.api_server(),
                "certificate-authority-data": STANDARD.encode(&self.ca),
            }}],
            "users": [{"name": name, "user": {
                "client-certificate-data": STANDARD.encode(identity.cert),
                "client-key-data": STANDARD.encode(identity.key),
            }}],
        });
        Ok(fs::write(path, config.to_string())?)
    }
}
