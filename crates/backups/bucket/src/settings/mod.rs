//! Turns the spec of a BackupStorageLocation, or a URL, into a store.

mod aws;
mod azure;
mod azure_file;
mod bucket;
mod config;
mod google;
#[cfg(test)]
mod tests;

use std::{
    collections::BTreeMap,
    path::{self, Path, PathBuf},
    sync::Arc,
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_backup::names::{FILESYSTEM, READ_ONLY_MODE, RECIPIENTS};
use kogge_identity::{Environment, Variables};
use kogge_sops::age::Recipients;
use object_store::{path::Path as Prefix, signer::Url};
use serde_json::Value;

use self::{bucket::Bucket, config::Config};
use crate::{
    error::{Error, Result},
    layout::BACKUPS,
    store::{Directory, Remote, Store},
};

/// The key of `config` that names the Secret with the secret keys. The hub reads it.
pub const KEY_SECRET: &str = kogge_model::well_known::BACKUP_KEY_SECRET;

/// The values that a spec refers to.
#[derive(Clone, Default)]
pub struct Secrets {
    /// The value of `spec.credential`: the provider's file of credentials.
    pub credential: Option<Vec<u8>>,
    /// The value of `spec.objectStorage.caCertRef`: certificates in PEM.
    pub ca: Option<Vec<u8>>,
}

#[derive(Clone)]
pub(crate) struct Settings {
    pub url: String,
    pub store: Arc<dyn Store>,
    /// The folder of the backups in the store.
    pub backups: String,
    pub recipients: Option<Recipients>,
    pub is_read_only: bool,
}

impl Settings {
    pub fn from_spec(spec: &Value, secrets: &Secrets, environment: &Environment) -> Result<Self> {
        let keys: Option<BTreeMap<_, _>> = serde_json::from_value(spec["config"].clone())
            .map_err(|_| Error::invalid("spec.config", "each value must be a string"))?;
        let mut config = Config::new("spec.config.", keys.unwrap_or_default());
        config.take(KEY_SECRET);
        let text = |pointer| spec.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
        let prefix = Prefix::parse(text("/objectStorage/prefix").trim_matches('/'))
            .map_err(|_| Error::invalid("spec.objectStorage.prefix", BAD_PREFIX))?;
        let name = text("/objectStorage/bucket");
        let ca = ca(text("/objectStorage/caCert"), secrets)?;
        let credential = secrets.credential.as_deref();
        let bucket = Bucket { name: name.trim_matches('/'), prefix, ca, credential, is_url: false };
        let variables = |name: &str| environment.get(name);
        let settings = match text("/provider") {
            "aws" | "velero.io/aws" => {
                Self::bucket(&bucket, config, |it| bucket.at_aws(it, &variables))
            }
            "gcp" | "velero.io/gcp" => {
                Self::bucket(&bucket, config, |it| bucket.at_google(it, environment))
            }
            "azure" | "velero.io/azure" => {
                Self::bucket(&bucket, config, |it| bucket.at_azure(it, environment))
            }
            FILESYSTEM if credential.is_some() || bucket.ca.is_some() => {
                Err(Error::unsupported("a credential or caCert", "a directory needs none"))
            }
            FILESYSTEM => Self::directory(required_directory(name, &bucket.prefix)?, config),
            other => Err(Error::unsupported(
                format!("spec.provider {other:?}"),
                format!("use aws for any S3 server, gcp, azure, or {FILESYSTEM}"),
            )),
        };
        Ok(Self { is_read_only: text("/accessMode") == READ_ONLY_MODE, ..settings? })
    }

    pub fn from_url(text: &str, variables: Variables<'_>) -> Result<Self> {
        let invalid = |reason: &str| Error::invalid("the URL of the location", reason);
        if !text.contains("://") {
            let root = path::absolute(text).map_err(|it| invalid(&it.to_string()))?;
            let config = Config::new("", BTreeMap::new());
            return Self::directory(Directory { root, required: None }, config);
        }
        let url = Url::parse(text).map_err(|it| invalid(&it.to_string()))?;
        if !url.username().is_empty() || url.password().is_some() || url.port().is_some() {
            return Err(invalid("it has a user or a port; AWS_ENDPOINT_URL names the server"));
        }
        let config = Config::new("the parameter ", url.query_pairs().into_owned().collect());
        match url.scheme() {
            "file" => {
                let root = url.to_file_path().map_err(|()| invalid("write file:///PATH"))?;
                Self::directory(Directory { root, required: None }, config)
            }
            "s3" => {
                let name = url.host_str().unwrap_or_default();
                let prefix = Prefix::from_url_path(url.path()).map_err(|_| invalid(BAD_PREFIX))?;
                let bucket = Bucket { name, prefix, ca: None, credential: None, is_url: true };
                Self::bucket(&bucket, config, |it| bucket.at_aws(it, variables))
            }
            other => Err(Error::unsupported(
                format!("{other}://"),
                "use a path, file:///PATH or s3://BUCKET/PREFIX",
            )),
        }
    }

    fn directory(directory: Directory, mut config: Config) -> Result<Self> {
        let url = directory.root.display().to_string();
        let recipients = recipients(&mut config)?;
        config.refuse_rest()?;
        Ok(Self {
            url,
            store: Arc::new(directory),
            backups: BACKUPS.to_owned(),
            recipients,
            is_read_only: false,
        })
    }

    fn bucket(
        bucket: &Bucket<'_>,
        mut config: Config,
        connect: impl FnOnce(Config) -> Result<Remote>,
    ) -> Result<Self> {
        bucket.check_name()?;
        let recipients = recipients(&mut config)?;
        let store = Arc::new(connect(config)?);
        let url = format!("{}/{}", store.url, bucket.prefix).trim_end_matches('/').to_owned();
        Ok(Self { url, store, backups: BACKUPS.to_owned(), recipients, is_read_only: false })
    }
}

const BAD_PREFIX: &str = "a segment of the prefix is empty, is . or .., or has a control character";

fn recipients(config: &mut Config) -> Result<Option<Recipients>> {
    let parsed = config.take(RECIPIENTS).map(|it| Recipients::parse(&it)).transpose();
    parsed.map_err(|it| config.invalid(RECIPIENTS, &it.to_string()))
}

/// The Secret wins over the inline value, as in Velero.
fn ca(inline: &str, secrets: &Secrets) -> Result<Option<String>> {
    let pem = secrets.ca.clone().map_or_else(|| STANDARD.decode(inline), Ok);
    let pem = pem.map_err(|_| Error::invalid("spec.objectStorage.caCert", "it is not base64"))?;
    Ok((!pem.is_empty()).then(|| String::from_utf8_lossy(&pem).into_owned()))
}

fn required_directory(path: &str, prefix: &Prefix) -> Result<Directory> {
    if !Path::new(path).is_absolute() || path.split('/').any(|it| it == "..") {
        let reason = "it must be the absolute path of a directory, without ..";
        return Err(Error::invalid("spec.objectStorage.bucket", reason));
    }
    let root = Path::new(path).join(prefix.as_ref()).components().collect();
    Ok(Directory { root, required: Some(PathBuf::from(path)) })
}
