//! One fault of one object, as a rule reports it.

use kogge_model::{ObjectKey, command, names::context_of, shell};

use serde::Serialize;
use serde_json::Value;

use crate::object::{Location, Object};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    Info,
    Warning,
    Error,
}

impl Severity {
    pub fn name(self) -> &'static str {
        match self {
            Self::Info => "info",
            Self::Warning => "warning",
            Self::Error => "error",
        }
    }
}

/// A fault. The report adds the rule and the cluster.
#[derive(Debug, Clone, PartialEq)]
pub struct Finding {
    pub object: ObjectKey,
    pub location: Option<Location>,
    /// Sentences that name neither the object nor the cluster.
    pub message: String,
    /// A severity that replaces the rule's.
    pub severity: Option<Severity>,
    pub cause: Cause,
    /// Another object of the same cluster. If that object or its pods have a finding of the same
    /// group and at least this severity, this finding folds under that one.
    pub caused_by: Option<ObjectKey>,
    /// The command that shows the fault. The default is `kubectl get OBJECT -o yaml`.
    pub show: Option<Command>,
    /// Sentences with the action that helps.
    pub advice: String,
    pub fix: Fix,
    /// The rule could not decide. The message is the reason, and the advice is the fix.
    pub not_assessable: bool,
    /// The rule is not assessable with any rights, since the API does not show the fact.
    pub manual: bool,
}

/// The findings of a rule that fold into one, over all clusters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Cause {
    /// Findings with the same workload and the same message.
    Message,
    /// Findings with the same workload and this key.
    Workload(String),
    /// Findings with this key, on any object.
    Shared(String),
}

/// The way to fix a fault. The report sends all but `Run` to the hub or to Git if kogge manages
/// the object. It sends the change of a pod to its workload.
#[derive(Debug, Clone, PartialEq)]
pub enum Fix {
    /// `kubectl edit`.
    Edit,
    /// `kubectl patch` with a strategic merge patch of the object.
    Patch(Value),
    /// `kubectl patch` with a patch of a pod's `spec`, which the report puts into the pod template.
    PodSpec(Value),
    /// `kubectl delete`.
    Delete,
    /// A command that kogge does not revert, such as `kubectl uncordon`.
    Run(Command),
    /// No command helps.
    Advice,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Command {
    /// The quoted arguments of kubectl. The report adds the flag for the finding's cluster.
    Kubectl(shell::Command),
    /// kubectl for one object. The report can also name the object as the fleet view does.
    On(Box<OnObject>),
    /// A quoted command line that is complete.
    Line(shell::Command),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OnObject {
    /// One or more words, such as `rollout status`.
    pub verb: String,
    pub object: ObjectKey,
    pub flags: Vec<String>,
    /// The object's cluster, if the finding is one of the hub.
    pub cluster: Option<String>,
}

impl OnObject {
    pub(crate) fn arguments(&self) -> shell::Command {
        let start = command!("{} {}", shell::Command::of(self.verb.split(' ')), self.object);
        self.flags.iter().fold(start, |line, flag| command!("{} {}", line, flag))
    }
}

impl Command {
    /// Returns kubectl with these arguments, for the finding's cluster.
    pub fn kubectl<S: AsRef<str>>(arguments: impl IntoIterator<Item = S>) -> Self {
        Self::Kubectl(shell::Command::of(arguments))
    }

    /// Returns `kubectl VERB OBJECT -n NAMESPACE FLAGS`, for the finding's cluster.
    pub fn on(verb: &str, object: &ObjectKey, flags: &[&str]) -> Self {
        let flags = flags.iter().map(|it| (*it).to_owned()).collect();
        let object = object.clone();
        Self::On(Box::new(OnObject { verb: verb.to_owned(), object, flags, cluster: None }))
    }

    /// Returns `kubectl VERB OBJECT -n NAMESPACE` for a cluster that a finding of the hub names.
    pub fn on_cluster(cluster: &str, verb: &str, object: &ObjectKey) -> Self {
        Self::On(Box::new(OnObject {
            verb: verb.to_owned(),
            object: object.clone(),
            flags: Vec::new(),
            cluster: Some(cluster.to_owned()),
        }))
    }

    /// Returns a complete command, such as `kogge why`.
    pub fn line<S: AsRef<str>>(words: impl IntoIterator<Item = S>) -> Self {
        Self::Line(shell::Command::of(words))
    }

    /// Returns the line with the context that `kogge kubeconfig` writes for a cluster. `None` stands
    /// for the hub.
    pub(crate) fn in_context(&self, cluster: Option<&str>) -> String {
        let flag = self.cluster().or(cluster).map(|it| command!(" --context {}", context_of(it)));
        self.with_flag(&flag.unwrap_or_default())
    }

    /// Returns the line. `flag` selects the server of kubectl, and starts with a space.
    pub(crate) fn with_flag(&self, flag: &shell::Command) -> String {
        let line = match self {
            Self::Line(line) => line.clone(),
            Self::Kubectl(rest) => command!("kubectl{} {}", flag, rest),
            Self::On(on) => command!("kubectl{} {}", flag, on.arguments()),
        };
        line.into()
    }

    pub(crate) fn cluster(&self) -> Option<&str> {
        if let Self::On(on) = self { on.cluster.as_deref() } else { None }
    }
}

impl Finding {
    pub fn new(object: &Object, message: impl Into<String>) -> Self {
        Self { location: object.location.clone(), ..Self::about(object.key(), message) }
    }

    /// Returns a finding on an object that is not in the snapshot, such as a Cluster.
    pub fn about(object: ObjectKey, message: impl Into<String>) -> Self {
        Self {
            object,
            location: None,
            message: message.into(),
            severity: None,
            cause: Cause::Message,
            caused_by: None,
            show: None,
            advice: String::new(),
            fix: Fix::Edit,
            not_assessable: false,
            manual: false,
        }
    }

    /// Returns the statement that a rule cannot decide in this cluster.
    pub fn not_assessable(reason: impl Into<String>, fix: impl Into<String>) -> Self {
        Self { not_assessable: true, ..Self::about(ObjectKey::default(), reason).advice(fix) }
    }

    /// Returns the statement that the API does not show a fact, with the way to check it by hand.
    pub fn manual(reason: impl Into<String>, fix: impl Into<String>) -> Self {
        Self { manual: true, ..Self::not_assessable(reason, fix) }
    }

    #[must_use]
    pub fn severity(self, severity: Severity) -> Self {
        Self { severity: Some(severity), ..self }
    }

    /// Folds by workload and `key`, for messages that differ between pods or clusters.
    #[must_use]
    pub fn cause(self, key: impl Into<String>) -> Self {
        Self { cause: Cause::Workload(key.into()), ..self }
    }

    /// Folds by `key` alone, such as the name of a registry that many workloads cannot reach.
    #[must_use]
    pub fn shared_cause(self, key: impl Into<String>) -> Self {
        Self { cause: Cause::Shared(key.into()), ..self }
    }

    #[must_use]
    pub fn caused_by(self, object: ObjectKey) -> Self {
        Self { caused_by: Some(object), ..self }
    }

    #[must_use]
    pub fn show(self, command: Command) -> Self {
        Self { show: Some(command), ..self }
    }

    #[must_use]
    pub fn advice(self, advice: impl Into<String>) -> Self {
        Self { advice: advice.into(), ..self }
    }

    #[must_use]
    pub fn fix(self, fix: Fix) -> Self {
        Self { fix, ..self }
    }
}
