//! Finds the contexts that patterns name in a kubeconfig.

use std::{
    collections::{BTreeMap, BTreeSet},
    future::ready,
};

use futures::FutureExt as _;
use kogge_checks::OwnContext;
use kogge_client::{
    Client, ConnectError,
    kubeconfig::{CLUSTERS, CONTEXTS, USERS, single},
};
use kogge_model::{glob::matches, object::text, text};
use serde_json::{Value, json};

use super::{
    Contexts,
    context::{Connect, Context, Login, SignedIn},
    names,
};

const MOST_NAMED: usize = 10;

/// The contexts that a user has asked for.
pub struct Selection<'a> {
    pub kubeconfig: &'a Value,
    /// The kubeconfig's file, if printed commands need it.
    pub file: Option<String>,
    /// Each is the name of a context, or a list of names and patterns with `*` between commas.
    pub patterns: &'a [String],
    /// The client of the only context, if it has signed in already.
    pub client: Option<Client>,
    /// A trial needs valid names of Clusters, and shares its memory with the pods of all contexts.
    pub is_trial: bool,
}

#[derive(Debug, thiserror::Error)]
#[error("no context matches {pattern:?}{hint}; it has {known}")]
pub struct NoSuchContext {
    pattern: String,
    hint: String,
    known: String,
}

impl Selection<'_> {
    /// Fails for a pattern that matches no context. It sends no request.
    pub fn contexts(&self) -> Result<Contexts, NoSuchContext> {
        let mut selected = Vec::from_iter(self.names()?);
        selected.sort_by_key(|it| *it != text(self.kubeconfig, "/current-context"));
        let mut plugins = BTreeMap::new();
        let mut all: Vec<_> = selected.iter().map(|it| self.context(it, &mut plugins)).collect();
        if self.is_trial {
            for (context, label) in all.iter_mut().zip(names::labels(&selected)) {
                context.name = label;
            }
        }
        Ok(Contexts { is_trial: self.is_trial, ..Contexts::new(all) })
    }

    fn names(&self) -> Result<BTreeSet<&str>, NoSuchContext> {
        let entries = CONTEXTS.entries(self.kubeconfig).iter();
        let known: BTreeSet<&str> = entries.filter_map(|it| it["name"].as_str()).collect();
        let mut selected = BTreeSet::new();
        for given in self.patterns {
            if let Some(name) = known.get(given.as_str()) {
                selected.insert(*name);
                continue;
            }
            for pattern in given.split(',').map(str::trim) {
                let found: Vec<&str> =
                    known.iter().copied().filter(|it| matches(pattern, it)).collect();
                if found.is_empty() {
                    return Err(no_such_context(pattern, &known));
                }
                selected.extend(found);
            }
        }
        Ok(selected)
    }

    fn context(&self, name: &str, plugins: &mut BTreeMap<String, SignedIn>) -> Context {
        let none = json!({});
        let fields = CONTEXTS.find(self.kubeconfig, name).unwrap_or(&none);
        let cluster = CLUSTERS.find(self.kubeconfig, text(fields, "/cluster")).unwrap_or(&none);
        let user = USERS.find(self.kubeconfig, text(fields, "/user")).unwrap_or(&none);
        let plugin = Some(&user["exec"]).filter(|it| it.is_object());
        let login = Login {
            entries: ["/cluster", "/user"].map(|it| text(fields, it).to_owned()),
            server: text(cluster, "/server").to_owned(),
            plugin: plugin.map(|it| plugins.entry(it.to_string()).or_default().clone()),
            connect: match self.client.clone() {
                Some(client) => Box::new(move || ready(Ok(client.clone())).boxed()),
                None => connect(cluster, user),
            },
        };
        let own = OwnContext { name: name.to_owned(), kubeconfig: self.file.clone() };
        let namespace = Some(text(fields, "/namespace")).filter(|it| !it.is_empty());
        Context::new(own, namespace.map(str::to_owned), login)
    }
}

fn connect(cluster: &Value, user: &Value) -> Connect {
    if text(cluster, "/server").is_empty() {
        return Box::new(|| ready(Err("the context has no server".to_owned())).boxed());
    }
    let kubeconfig = single("context", cluster, user).to_string();
    Box::new(move || {
        let kubeconfig = kubeconfig.clone();
        let cause = |error| match error {
            ConnectError::Client(cause) => cause,
            other => other.to_string(),
        };
        async move { kogge_client::from_kubeconfig(&kubeconfig, None).await.map_err(cause) }.boxed()
    })
}

fn no_such_context(pattern: &str, known: &BTreeSet<&str>) -> NoSuchContext {
    // A cloud puts its account in front of a cluster's name.
    let wider = format!("*{pattern}*").replace("**", "*");
    let hint = match text::suggestion(pattern, known.iter().copied()) {
        hint if hint.is_empty()
            && !pattern.is_empty()
            && known.iter().any(|it| matches(&wider, it)) =>
        {
            format!(" (did you mean '{wider}'?)")
        }
        hint => hint,
    };
    let known = if known.is_empty() { "none".to_owned() } else { text::list(known, MOST_NAMED) };
    NoSuchContext { pattern: pattern.to_owned(), hint, known }
}
