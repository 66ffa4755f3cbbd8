//! Runs the scripts of ResourceInterpreterCustomizations, which describe custom workloads.
//!
//! Each call gets a new Lua state, so no call sees another one's data. An error names the
//! customization and the function.
//!
//! Reading order: [`Interpreter`] has the operations. `sandbox` makes a state, `budget` has its limits,
//! `guards` those of functions in C, `library` the modules `kube` and `os`, and `values` converts JSON.

mod budget;
mod guards;
mod library;
mod sandbox;
#[cfg(test)]
mod tests;
mod values;

use jiff::Timestamp;
use kogge_api::{
    interpreter::{Script, Scripts},
    policy::LabelSelector,
    work::{Component, ReplicaRequirements},
};
use kogge_model::{Quantity, json::entries};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Value, json};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Operation {
    Replicas,
    Components,
    Revise,
    Reflect,
    Aggregate,
    Health,
    Dependencies,
}

impl Operation {
    pub const ALL: [Self; 7] = [
        Self::Replicas,
        Self::Components,
        Self::Revise,
        Self::Reflect,
        Self::Aggregate,
        Self::Health,
        Self::Dependencies,
    ];

    /// The field below `spec.customizations`, and the function that its script defines.
    pub fn names(self) -> (&'static str, &'static str) {
        match self {
            Self::Replicas => ("replicaResource", "GetReplicas"),
            Self::Components => ("componentResource", "GetComponents"),
            Self::Revise => ("replicaRevision", "ReviseReplica"),
            Self::Reflect => ("statusReflection", "ReflectStatus"),
            Self::Aggregate => ("statusAggregation", "AggregateStatus"),
            Self::Health => ("healthInterpretation", "InterpretHealth"),
            Self::Dependencies => ("dependencyInterpretation", "GetDependencies"),
        }
    }

    pub fn script(self, scripts: &Scripts) -> Option<&str> {
        let script: &Option<Script> = match self {
            Self::Replicas => &scripts.replica_resource,
            Self::Components => &scripts.component_resource,
            Self::Revise => &scripts.replica_revision,
            Self::Reflect => &scripts.status_reflection,
            Self::Aggregate => &scripts.status_aggregation,
            Self::Health => &scripts.health_interpretation,
            Self::Dependencies => &scripts.dependency_interpretation,
        };
        script.as_ref().map(|it| it.lua_script.as_str()).filter(|it| !it.is_empty())
    }

    /// Checks that a script runs within the limits, and defines the function.
    pub fn check(self, script: &str, now: Timestamp) -> Result<(), String> {
        let (_, function) = self.names();
        sandbox::check(script, function, now)
    }
}

/// An object that a workload needs, or all objects of a kind with some labels.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Dependency {
    pub api_version: String,
    pub kind: String,
    pub namespace: String,
    pub name: String,
    pub label_selector: Option<LabelSelector>,
}

/// The scripts for one kind. An operation without a script returns `None`.
#[derive(Debug)]
pub struct Interpreter {
    /// Each with the name of its customization.
    scripts: Vec<(Operation, String, String)>,
    now: fn() -> Timestamp,
}

type Answer<T> = Option<Result<T, String>>;

impl Interpreter {
    pub fn new(now: fn() -> Timestamp) -> Self {
        Self { scripts: Vec::new(), now }
    }

    /// The first script of an operation applies. The results of all scripts for dependencies add up.
    pub fn add(&mut self, name: &str, scripts: &Scripts) {
        let own = |it: Operation| Some((it, name.to_owned(), it.script(scripts)?.to_owned()));
        self.scripts.extend(Operation::ALL.into_iter().filter_map(own));
    }

    pub fn has(&self, operation: Operation) -> bool {
        self.scripts.iter().any(|(defined, ..)| *defined == operation)
    }

    pub fn replicas(&self, object: &Value) -> Answer<(u32, Option<ReplicaRequirements>)> {
        let read = |[replicas, requirements]: [Value; 2]| {
            let replicas = replicas.as_u64().and_then(|it| u32::try_from(it).ok());
            let replicas = replicas.ok_or("the replicas must be a whole number from 0")?;
            Ok((replicas, only_requests(parse(requirements)?)?))
        };
        self.calls(Operation::Replicas, &[object], read).next()
    }

    pub fn components(&self, object: &Value) -> Answer<Vec<Component>> {
        let read = |[all, _]: [Value; 2]| {
            let checked = |mut component: Component| {
                let requirements = component.replica_requirements.take();
                Ok(Component { replica_requirements: only_requests(requirements)?, ..component })
            };
            parse_list(all)?.into_iter().map(checked).collect()
        };
        self.calls(Operation::Components, &[object], read).next()
    }

    /// Returns the object with this share of the replicas.
    pub fn revise(&self, object: &Value, replicas: u32) -> Answer<Value> {
        let read = |[mut revised, _]: [Value; 2]| {
            values::restore_integers(&mut revised, object);
            check_revised(&revised, object).map(|()| revised)
        };
        self.calls(Operation::Revise, &[object, &replicas.into()], read).next()
    }

    /// Returns the status to collect from a cluster's object. It may be null.
    pub fn reflect(&self, live: &Value) -> Answer<Value> {
        self.calls(Operation::Reflect, &[live], |[it, _]| status(it)).next()
    }

    /// Returns the status for the template. It may be null.
    pub fn aggregate(&self, template: &Value, items: &Value) -> Answer<Value> {
        let read = |[object, _]: [Value; 2]| match object {
            Value::Object(mut fields) => status(fields.remove("status").unwrap_or_default()),
            _ => Err("the result must be the object".to_owned()),
        };
        self.calls(Operation::Aggregate, &[template, items], read).next()
    }

    pub fn is_healthy(&self, live: &Value) -> Answer<bool> {
        let read =
            |[it, _]: [Value; 2]| it.as_bool().ok_or("the result must be true or false".into());
        self.calls(Operation::Health, &[live], read).next()
    }

    pub fn dependencies(&self, object: &Value) -> Answer<Vec<Dependency>> {
        let read = |[all, _]: [Value; 2]| {
            let all: Vec<Dependency> = parse_list(all)?;
            let is_whole = |needed: &Dependency| {
                let is_named = !needed.name.is_empty() || needed.label_selector.is_some();
                is_named && !needed.api_version.is_empty() && !needed.kind.is_empty()
            };
            if all.iter().all(is_whole) {
                return Ok(all);
            }
            Err("each dependency needs apiVersion, kind, and a name or a labelSelector".to_owned())
        };
        let arguments = [object];
        let all = self.calls(Operation::Dependencies, &arguments, read);
        let all = all.collect::<Result<Vec<_>, _>>().map(|it| it.concat());
        self.has(Operation::Dependencies).then_some(all)
    }

    /// Runs the scripts of an operation, one for each item. `read` gets the first two results.
    fn calls<T>(
        &self,
        operation: Operation,
        arguments: &[&Value],
        read: impl Fn([Value; 2]) -> Result<T, String>,
    ) -> impl Iterator<Item = Result<T, String>> {
        let (_, function) = operation.names();
        self.scripts.iter().filter(move |(defined, ..)| *defined == operation).map(
            move |(_, name, script)| {
                let result =
                    sandbox::call(script, function, arguments, (self.now)()).and_then(&read);
                result.map_err(|why| format!("{function} of customization {name} failed: {why}"))
            },
        )
    }
}

/// The result goes to the clusters without the checks of the hub's API.
fn check_revised(revised: &Value, object: &Value) -> Result<(), String> {
    let identity = ["/apiVersion", "/kind", "/metadata/name", "/metadata/namespace"];
    if let Some(path) = identity.iter().find(|it| revised.pointer(it) != object.pointer(it)) {
        return Err(format!("the result must keep {}", path[1..].replace('/', ".")));
    }
    let is_lost = |(name, it): &(&String, &Value)| {
        *name != "status" && it.is_object() && !revised[*name].is_object()
    };
    if let Some((name, _)) = entries(object).find(is_lost) {
        return Err(format!("the result must keep {name}"));
    }
    let has_texts =
        |it: &Value| it.as_object().map_or(it.is_null(), |all| all.values().all(Value::is_string));
    let faulty =
        ["labels", "annotations"].into_iter().find(|it| !has_texts(&revised["metadata"][it]));
    faulty.map_or(Ok(()), |it| Err(format!("metadata.{it} must be a table of strings with names")))
}

fn parse<T: DeserializeOwned>(result: Value) -> Result<T, String> {
    serde_json::from_value(result).map_err(|it| format!("the result has the wrong form: {it}"))
}

/// Lua has one form for an empty list and an empty map.
fn parse_list<T: DeserializeOwned>(result: Value) -> Result<Vec<T>, String> {
    if result.is_null() || result == json!({}) { Ok(Vec::new()) } else { parse(result) }
}

fn status(result: Value) -> Result<Value, String> {
    match result {
        Value::Null | Value::Object(_) => Ok(result),
        _ => Err("the status must be a table with names".to_owned()),
    }
}

/// Placement reads no `nodeClaim`, as for the workloads of Kubernetes.
fn only_requests(
    requirements: Option<ReplicaRequirements>,
) -> Result<Option<ReplicaRequirements>, String> {
    let Some(ReplicaRequirements { mut resource_request, .. }) = requirements else {
        return Ok(None);
    };
    for (name, amount) in &mut resource_request {
        let parsed = amount.parse::<Quantity>().ok().filter(|it| !it.is_negative());
        let refusal = || format!("resourceRequest.{name}: {amount:?} is no quantity from 0");
        *amount = parsed.ok_or_else(refusal)?.to_string();
    }
    Ok(Some(ReplicaRequirements { resource_request, ..ReplicaRequirements::default() }))
}
