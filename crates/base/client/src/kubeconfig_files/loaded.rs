//! A kubeconfig as kubectl loads it: from one file, or merged from those in `KUBECONFIG`.

use std::{
    env, fmt,
    path::{Path, PathBuf},
};

use kogge_model::object::text;
use serde_json::{Value, json};

use super::document::{self, DIRECT};
use crate::{
    Client,
    command_error::{CommandError, Context as _, Result, require},
    kubeconfig::{CLUSTERS, CONTEXTS, ORIGIN, USERS},
};

/// The fields of entries that name files.
const PATHS: [&str; 6] = [
    "/cluster/certificate-authority",
    "/user/client-certificate",
    "/user/client-key",
    "/user/tokenFile",
    "/user/exec/command",
    "/user/auth-provider/config/idp-certificate-authority",
];

/// `Debug` shows the files and no credentials.
#[derive(Clone)]
pub struct Loaded {
    files: Vec<PathBuf>,
    /// The merged entries, with absolute paths.
    pub config: Value,
}

impl Loaded {
    pub fn file(path: &Path) -> Result<Self> {
        Self::merge(vec![path.to_owned()])
    }

    /// Loads `flag`, or else the files in `KUBECONFIG`. Without both, loads the first that exists
    /// of `other` and `~/.kube/config`.
    pub fn find(flag: Option<&Path>, other: Option<PathBuf>) -> Result<Option<Self>> {
        if let Some(path) = flag {
            return Self::file(path).map(Some);
        }
        let listed = env::var_os("KUBECONFIG").unwrap_or_default();
        let mut files: Vec<PathBuf> = env::split_paths(&listed).filter(|it| it.exists()).collect();
        if listed.is_empty() {
            let home = env::home_dir().map(|it| it.join(".kube/config"));
            files.extend([other, home].into_iter().flatten().find(|it| it.exists()));
        }
        (!files.is_empty()).then(|| Self::merge(files)).transpose()
    }

    /// The first file that has a current context, or an entry of a name, wins.
    fn merge(files: Vec<PathBuf>) -> Result<Self> {
        let read = files.iter().map(|it| with_absolute_paths(document::read_first(it)?, it));
        let all = read.collect::<Result<Vec<Value>>>()?;
        let current = all.iter().map(|it| text(it, "/current-context")).find(|it| !it.is_empty());
        let mut config = json!({"current-context": current});
        for section in [CLUSTERS, CONTEXTS, USERS] {
            config[section.list] = all.iter().flat_map(|it| section.entries(it)).cloned().collect();
        }
        Ok(Self { files, config })
    }

    /// Returns the given name, or that of the current context.
    pub fn context<'a>(&'a self, given: Option<&'a str>) -> Result<&'a str> {
        let name = given.unwrap_or_else(|| text(&self.config, "/current-context"));
        require(
            !name.is_empty(),
            format!("{self} has no current context; set one with --context"),
        )?;
        Ok(name)
    }

    /// Returns the fields of a context's entry in `clusters`.
    fn cluster(&self, context: &str) -> Option<&Value> {
        CLUSTERS.find(&self.config, CONTEXTS.find(&self.config, context)?["cluster"].as_str()?)
    }

    /// Returns the namespace of a context, if it has one.
    pub fn namespace(&self, context: Option<&str>) -> Option<&str> {
        let found = CONTEXTS.find(&self.config, self.context(context).ok()?)?;
        found["namespace"].as_str().filter(|it| !it.is_empty())
    }

    /// Returns the server of a context.
    pub fn server(&self, context: Option<&str>) -> Result<String> {
        let name = self.context(context)?;
        let server = self.cluster(name).and_then(|it| Some(it["server"].as_str()?.to_owned()));
        server.with_context(|| format!("context {name:?} in {self} has no server"))
    }

    pub async fn client(&self, context: Option<&str>) -> Result<Client> {
        let name = self.context(context)?;
        let client = crate::from_kubeconfig(&self.config.to_string(), Some(name)).await;
        client.with_context(|| format!("could not use kubeconfig {self}"))
    }

    /// Returns the kubeconfig in which a context reaches its cluster without a hub. That is this
    /// one, or for a context of `kogge up` the simulated cluster's own. Other contexts through a
    /// hub are errors.
    pub fn direct(self, context: Option<&str>) -> Result<Self> {
        let name = context.unwrap_or_else(|| text(&self.config, "/current-context"));
        let Some((hub, cluster)) = self.cluster(name).and_then(document::proxied) else {
            return Ok(self);
        };
        let context = CONTEXTS.find(&self.config, name);
        let file = context.and_then(|it| document::extension(it, DIRECT)?["kubeconfig"].as_str());
        let file = file.map(Path::new).filter(|it| name == cluster && it.exists());
        Self::file(file.with_context(|| {
            format!("context {name} leads through the hub {hub}; use the cluster's own kubeconfig")
        })?)
    }
}

/// Names the files as `KUBECONFIG` does.
impl fmt::Display for Loaded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<_> = self.files.iter().map(|it| it.to_string_lossy()).collect();
        f.write_str(&names.join(":"))
    }
}

impl fmt::Debug for Loaded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.files.fmt(f)
    }
}

/// A relative path starts at the directory of the file that contains it. Refreshed tokens go to
/// that file.
fn with_absolute_paths(mut config: Value, file: &Path) -> Result<Value> {
    let file = std::path::absolute(file).map_err(CommandError::refused)?;
    let dir = file.parent().unwrap_or(&file);
    for section in [CLUSTERS, USERS] {
        for entry in config[section.list].as_array_mut().into_iter().flatten() {
            if let Some(Value::Object(user)) = entry.get_mut("user") {
                user.remove(ORIGIN);
            }
            if entry["user"]["auth-provider"].is_object() {
                entry["user"][ORIGIN] = json!({"file": file.to_str(), "name": entry["name"]});
            }
            for pointer in PATHS {
                // A command without a slash is searched in `PATH`.
                if let Some(Value::String(path)) = entry.pointer_mut(pointer)
                    && !path.is_empty()
                    && (!pointer.ends_with("/command") || path.contains('/'))
                {
                    *path = dir.join(&path).display().to_string();
                }
            }
        }
    }
    Ok(config)
}
