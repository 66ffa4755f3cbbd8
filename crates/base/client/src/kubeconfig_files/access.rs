//! The address of a hub and a user's credentials, from a context of a kubeconfig.
//!
//! Entries stay plain JSON, so that fields of newer clients are kept.

use std::path::Path;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_model::object;
use serde_json::{Value, json};

use super::{Loaded, document};
use crate::{
    Client,
    command_error::{Context as _, Result, require},
    kubeconfig::{CLUSTERS, CONTEXTS, ORIGIN, USERS},
};

/// The entries of one context. The type has no `Debug`, since it holds credentials.
#[derive(Clone)]
pub struct Access {
    /// The fields of the hub's entry in `clusters`.
    pub hub: Value,
    /// The fields of an entry in `users`.
    pub user: Value,
    pub namespace: Option<String>,
    /// The cluster that the context leads to. `None` for the fleet.
    pub cluster: Option<String>,
}

impl Access {
    /// Reads a context, with the certificates and keys of the files that it names.
    pub fn read(kubeconfig: &Loaded, context: Option<&str>) -> Result<Self> {
        let found = Self::of(&kubeconfig.config, context).and_then(Self::embed_files);
        found.with_context(|| format!("could not use kubeconfig {kubeconfig}"))
    }

    /// The context of a single cluster leads to its hub.
    pub fn of(config: &Value, context: Option<&str>) -> Result<Self> {
        let name = context.unwrap_or_else(|| object::text(config, "/current-context"));
        require(!name.is_empty(), "it has no current context; set one with --context")?;
        let context = CONTEXTS.find(config, name);
        let context = context
            .with_context(|| format!("it has no context {name:?}; set one with --context"))?;
        let hub = CLUSTERS.find(config, object::text(context, "/cluster"));
        let hub = hub.filter(|it| it["server"].is_string());
        let hub = hub.with_context(|| format!("context {name:?} has no server"))?;
        let server =
            document::proxied(hub).map_or(object::text(hub, "/server"), |(server, _)| server);
        let cluster = document::proxied(hub).map(|(_, cluster)| cluster.to_owned());
        let user = USERS.find(config, object::text(context, "/user"));
        let user = user.map_or_else(|| json!({}), document::without_mark);
        let mut hub = document::without_mark(hub);
        hub["server"] = server.trim_end_matches('/').into();
        hub["server"] = crate::kubeconfig::server_url(&hub, &user).into();
        let namespace = context["namespace"].as_str().filter(|it| !it.is_empty());
        Ok(Self { hub, user, namespace: namespace.map(str::to_owned), cluster })
    }

    fn embed_files(mut self) -> Result<Self> {
        embed(&mut self.hub, "certificate-authority")?;
        embed(&mut self.user, "client-certificate")?;
        embed(&mut self.user, "client-key")?;
        Ok(self)
    }

    /// Takes the tokens of an `auth-provider` from its file again. A client may have refreshed
    /// them.
    pub fn reload_tokens(&mut self) -> Result<()> {
        let origin = &self.user[ORIGIN];
        let file = Path::new(object::text(origin, "/file"));
        if file.is_file()
            && let Some(user) =
                USERS.find(&Loaded::file(file)?.config, object::text(origin, "/name"))
        {
            self.user["auth-provider"] = user["auth-provider"].clone();
        }
        Ok(())
    }

    pub fn server(&self) -> &str {
        object::text(&self.hub, "/server")
    }

    /// Returns a kubeconfig with only this context.
    pub fn kubeconfig(&self) -> Value {
        crate::kubeconfig::single("hub", &self.hub, &self.user)
    }

    pub async fn client(&self) -> Result<Client> {
        Ok(crate::from_kubeconfig(&self.kubeconfig().to_string(), None).await?)
    }
}

fn embed(entry: &mut Value, field: &str) -> Result<()> {
    let removed = entry.as_object_mut().and_then(|it| it.remove(field));
    let Some(Value::String(path)) = removed.filter(|it| it != "") else { return Ok(()) };
    let data = format!("{field}-data");
    if entry[&data].as_str().is_none_or(str::is_empty) {
        // The error omits the path, since a user may have pasted a key there.
        let bytes = kogge_files::read_text(path);
        let bytes = bytes.with_context(|| format!("could not read the file of {field}"))?;
        entry[data] = STANDARD.encode(bytes).into();
    }
    Ok(())
}
