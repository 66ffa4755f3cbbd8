//! The limits of an AppProject: sources, destinations and kinds.

use kogge_api::argo::{ApplicationSpec, Source};
use kogge_model::{ObjectKey, glob::Syntax, json::is_set};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::sources::normalized;

pub const DEFAULT: &str = "default";

/// The fields that would restrict an Application, each with its replacement.
const UNSUPPORTED: [(&str, &str); 4] = [
    ("signatureKeys", "use a Kustomization whose GitRepository has spec.verify"),
    ("sourceIntegrity", "use a Kustomization whose GitRepository has spec.verify"),
    ("destinationServiceAccounts", "put the Applications into the namespace of a tenant"),
    ("permitOnlyProjectScopedClusters", "list the clusters in spec.destinations"),
];

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Project {
    #[serde(skip)]
    name: String,
    source_repos: Vec<String>,
    destinations: Vec<Target>,
    cluster_resource_whitelist: Vec<KindPattern>,
    cluster_resource_blacklist: Vec<KindPattern>,
    /// Without this list all kinds are allowed, and with an empty one none is.
    namespace_resource_whitelist: Option<Vec<KindPattern>>,
    namespace_resource_blacklist: Vec<KindPattern>,
    sync_windows: Vec<Window>,
    #[serde(flatten)]
    rest: serde_json::Map<String, Value>,
}

/// A namespace on a cluster, with Argo CD's name and URL of that cluster. In a project, each is a pattern.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Target {
    pub name: String,
    pub server: String,
    pub namespace: String,
    /// All names and URLs of the cluster. A denial of any of them counts.
    #[serde(skip)]
    pub aliases: Vec<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct KindPattern {
    group: String,
    kind: String,
    name: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Window {
    applications: Vec<String>,
    clusters: Vec<String>,
    namespaces: Vec<String>,
}

/// The reason why an Application must not run.
#[derive(Debug, PartialEq, Eq)]
pub enum Refusal {
    Denied(String),
    Unsupported(String),
}

/// The name of an Application's project.
pub fn name_of(spec: &ApplicationSpec) -> &str {
    named(&spec.project)
}

/// The name of the project that a field names.
pub fn named(field: &str) -> &str {
    if field.is_empty() { DEFAULT } else { field }
}

impl Project {
    /// `stored` is the AppProject. As in Argo CD, a missing `default` allows everything.
    pub fn read(name: &str, stored: Option<&Value>) -> Result<Self, Refusal> {
        let all = json!({"sourceRepos": ["*"], "destinations": [{"server": "*", "namespace": "*"}],
            "clusterResourceWhitelist": [{"group": "*", "kind": "*"}]});
        let spec = stored.map(|it| &it["spec"]).or((name == DEFAULT).then_some(&all));
        let missing = || format!("AppProject {name} does not exist in the Application's namespace");
        let project = Self::deserialize(spec.ok_or_else(|| Refusal::Denied(missing()))?);
        let unreadable = |error| Refusal::Denied(format!("AppProject {name} is invalid: {error}"));
        Ok(Self { name: name.to_owned(), ..project.map_err(unreadable)? })
    }

    /// Checks all that needs no render.
    pub fn check(&self, name: &str, spec: &ApplicationSpec, to: &Target) -> Result<(), Refusal> {
        let is_used = |field: &str| self.rest.get(field).is_some_and(is_set);
        if let Some((field, instead)) = UNSUPPORTED.into_iter().find(|(field, _)| is_used(field)) {
            return Err(self.unsupported(field, instead));
        }
        if self.sync_windows.iter().any(|it| it.covers(name, to)) {
            let instead = "give the clusters a maintenance window, and remove this one";
            return Err(self.unsupported("syncWindows", instead));
        }
        if let Some(index) = spec.all_sources().iter().position(|it| !self.allows_source(it)) {
            // A URL may have a password.
            let field =
                if spec.sources.is_empty() { "source".into() } else { format!("sources[{index}]") };
            return Err(self.denied(&format!("spec.{field}.repoURL"), "sourceRepos"));
        }
        self.check_target(to)
    }

    /// Checks a rendered object. The key has no namespace if its kind has none.
    pub fn check_object(&self, key: &ObjectKey, to: &Target) -> Result<(), Refusal> {
        let has = |list: &[KindPattern]| list.iter().any(|it| it.matches(key));
        let list = if key.namespace.is_empty() {
            let is_listed = has(&self.cluster_resource_whitelist);
            let denied =
                has(&self.cluster_resource_blacklist).then_some("clusterResourceBlacklist");
            denied.or((!is_listed).then_some("clusterResourceWhitelist"))
        } else {
            self.check_target(&Target { namespace: key.namespace.clone(), ..to.clone() })?;
            let is_listed = self.namespace_resource_whitelist.as_deref().is_none_or(has);
            let denied =
                has(&self.namespace_resource_blacklist).then_some("namespaceResourceBlacklist");
            denied.or((!is_listed).then_some("namespaceResourceWhitelist"))
        };
        list.map_or(Ok(()), |list| Err(self.denied(&key.to_string(), list)))
    }

    /// One pattern must match, and a pattern with `!` matches all other URLs. Its own URLs are denied.
    pub fn allows_source(&self, source: &Source) -> bool {
        let url = normalized(&source.repo_url);
        // `*` must not reach another repository by way of its parent.
        let is_plain = !url.split('/').any(|it| it == "..");
        let answers =
            self.source_repos.iter().map(|it| answer(Syntax::ArgoPath, &normalized(it), &url));
        let answers: Vec<_> = answers.collect();
        is_plain && answers.contains(&Answer::Yes) && !answers.contains(&Answer::Denied)
    }

    fn check_target(&self, to: &Target) -> Result<(), Refusal> {
        let answers: Vec<_> = self.destinations.iter().map(|it| it.answer(to)).collect();
        let is_denied =
            |to: Target| self.destinations.iter().any(|it| it.answer(&to) == Answer::Denied);
        if answers.contains(&Answer::Yes) && !to.spellings().any(is_denied) {
            return Ok(());
        }
        Err(self.denied(&format!("namespace {:?} on {}", to.namespace, to.name), "destinations"))
    }

    fn denied(&self, subject: &str, list: &str) -> Refusal {
        Refusal::Denied(format!(
            "AppProject {} does not allow {subject}; see its spec.{list}",
            self.name
        ))
    }

    fn unsupported(&self, field: &str, instead: &str) -> Refusal {
        Refusal::Unsupported(format!(
            "spec.{field} of AppProject {} is not supported; {instead}",
            self.name
        ))
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Answer {
    Yes,
    No,
    /// A pattern with `!` names the text.
    Denied,
}

fn answer(syntax: Syntax, pattern: &str, text: &str) -> Answer {
    match pattern.strip_prefix('!') {
        Some(denied) if syntax.matches(denied, text) => Answer::Denied,
        Some(_) => Answer::Yes,
        None if pattern == "*" || syntax.matches(pattern, text) => Answer::Yes,
        None => Answer::No,
    }
}

impl Target {
    /// This target, and then the same with each other name or URL of its cluster.
    fn spellings(&self) -> impl Iterator<Item = Self> {
        let others = self.aliases.iter().map(|alias| {
            let mut other = self.clone();
            let field = if alias.contains("://") { &mut other.server } else { &mut other.name };
            field.clone_from(alias);
            other
        });
        std::iter::once(self.clone()).chain(others)
    }

    fn answer(&self, to: &Self) -> Answer {
        use Answer::{Denied, No, Yes};
        let name = answer(Syntax::Argo, &self.name, &to.name);
        let server = answer(Syntax::Argo, &self.server, &to.server);
        let namespace = answer(Syntax::Argo, &self.namespace, &to.namespace);
        // Argo CD denies a namespace only by an entry that has the cluster's URL. Here its name counts too.
        match (name, server, namespace) {
            (Yes, _, Yes) | (_, Yes, Yes) => Yes,
            (Denied, ..) | (_, Denied, Yes) | (Yes, _, Denied) | (_, Yes, Denied) => Denied,
            _ => No,
        }
    }
}

impl KindPattern {
    fn matches(&self, key: &ObjectKey) -> bool {
        let has_name = self.name.is_empty() || Syntax::Argo.matches(&self.name, &key.name);
        Syntax::Argo.matches(&self.group, &key.group)
            && Syntax::Argo.matches(&self.kind, &key.kind)
            && (has_name || !key.namespace.is_empty())
    }
}

impl Window {
    /// With `andOperator` a window covers fewer Applications, so this errs on the side of stopping.
    fn covers(&self, application: &str, to: &Target) -> bool {
        let has =
            |list: &[String], text: &str| list.iter().any(|it| Syntax::Argo.matches(it, text));
        has(&self.applications, application)
            || has(&self.clusters, &to.name)
            || has(&self.clusters, &to.server)
            || to.aliases.iter().any(|it| has(&self.clusters, it))
            || has(&self.namespaces, &to.namespace)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn project(spec: &Value) -> Project {
        Project::read("team", Some(&json!({"spec": spec}))).unwrap()
    }

    fn on(name: &str, namespace: &str) -> Target {
        Target {
            name: name.into(),
            server: format!("https://{name}"),
            namespace: namespace.into(),
            aliases: Vec::new(),
        }
    }

    #[test]
    fn source_needs_one_match_and_no_denial() {
        let patterns = ["https://example.com/team/*", "https://example.com/shared/**"];
        let open = project(&json!({"sourceRepos": patterns}));
        let closed = project(&json!({"sourceRepos": ["*", "!https://example.com/team/*"]}));
        for (url, want) in [
            ("https://example.com/Team/shop.git", [true, false]),
            ("https://example.com/team/a/b", [false, true]),
            ("https://example.com/shared/a/b", [true, true]),
            ("https://example.com/shared/../secret", [false, false]),
        ] {
            let source = Source { repo_url: url.into(), ..Source::default() };
            assert_eq!([&open, &closed].map(|it| it.allows_source(&source)), want, "{url}");
        }
    }

    #[test]
    fn destination_needs_one_match_and_no_denial() {
        let project = project(&json!({"destinations": [
            {"server": "*", "namespace": "!kube-system"},
            {"server": "!https://prod", "namespace": "vault"},
        ]}));
        for (cluster, namespace, want) in [
            ("prod", "shop", true),
            ("prod", "kube-system", false),
            ("test", "vault", true),
            ("prod", "vault", false),
        ] {
            assert_eq!(project.check_target(&on(cluster, namespace)).is_ok(), want, "{namespace}");
        }
    }

    #[test]
    fn cluster_wide_kinds_need_a_list_and_others_do_not() {
        let project = project(&json!({
            "destinations": [{"name": "*", "namespace": "shop"}],
            "clusterResourceWhitelist": [{"group": "", "kind": "Namespace", "name": "shop-*"}],
            "namespaceResourceBlacklist": [{"group": "*", "kind": "Role*"}],
        }));
        for ([group, kind, namespace, name], want) in [
            (["", "Namespace", "", "shop-test"], true),
            (["", "Namespace", "", "vault"], false),
            (["apps", "Deployment", "shop", "web"], true),
            (["apps", "Deployment", "vault", "web"], false),
            (["rbac.authorization.k8s.io", "RoleBinding", "shop", "a"], false),
            (["rbac.authorization.k8s.io", "ClusterRole", "", "a"], false),
        ] {
            let key = ObjectKey::new(group, kind, namespace, name);
            assert_eq!(project.check_object(&key, &on("eu", "shop")).is_ok(), want, "{key}");
        }
    }

    #[test]
    fn window_stops_only_the_applications_that_it_covers() {
        let project = project(&json!({"destinations": [{"name": "*", "namespace": "*"}],
            "syncWindows": [{"kind": "deny", "applications": ["*-prod"]}]}));
        let check = |name| project.check(name, &ApplicationSpec::default(), &on("eu", "shop"));
        assert_eq!(check("shop-test"), Ok(()));
        assert!(matches!(check("shop-prod"), Err(Refusal::Unsupported(_))));
    }

    #[test]
    fn only_the_default_project_may_be_missing() {
        assert!(Project::read(DEFAULT, None).is_ok() && Project::read("team", None).is_err());
    }
}
