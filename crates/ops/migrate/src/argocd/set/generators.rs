//! The generators of an ApplicationSet: list, clusters, matrix and merge.

use kogge_argo::set::{
    GENERATORS,
    template::Style,
    values::{flat, merge},
};
use kogge_gotemplate::normalize;
use kogge_model::{
    Selector, labels_of,
    yaml::{self, Reading},
};
use serde_json::{Value, json};

use super::git;
use crate::argocd::{
    fields::{Fields, is_set, scalar},
    input::{IN_CLUSTER_NAME, IN_CLUSTER_SERVER, Input, data},
};

/// Replaces the name and the server of a cluster if the generator stays a label selector.
pub const ANY_CLUSTER: &str = "kogge0any0cluster";

/// The parameters for one Application.
pub struct Params {
    pub values: Value,
    pub selector: Option<Value>,
}

pub struct Generators<'a> {
    pub input: &'a Input,
    pub style: Style,
    /// Whether the clusters generator yields its selector instead of the present clusters.
    pub keeps_selector: bool,
    /// The Secret of the only cluster that the clusters generator may yield.
    pub only: Option<&'a Value>,
}

impl Generators<'_> {
    pub fn params(&self, generator: &mut Fields) -> Result<Vec<Params>, String> {
        let filter = selector(generator, "selector")?;
        let Some(kind) = GENERATORS.into_iter().find(|it| generator.get(it).is_object()) else {
            let known = format!("kogge converts only the generators {}", GENERATORS.join(", "));
            return Err(generator.about("", &known));
        };
        let own = generator.take(kind);
        let mut all = generator.nested(kind, own, |fields| match kind {
            "list" => list(fields).map(|all| all.into_iter().map(|it| self.of(&it)).collect()),
            "clusters" => self.clusters(fields),
            "git" => self.with_values(git::params(fields, self.input, self.style)?, fields),
            "matrix" => self.matrix(fields),
            _ => self.merged(fields),
        })?;
        all.retain(|it| filter.matches(&labels_of(&flat(&it.values))));
        Ok(all)
    }

    fn of(&self, values: &Value) -> Params {
        Params { values: self.style.params(values.clone()), selector: None }
    }

    /// Adds the generator's `values`, which are templates themselves.
    fn with_values(&self, all: Vec<Value>, generator: &mut Fields) -> Result<Vec<Params>, String> {
        let values = generator.take("values");
        let extended = all.into_iter().map(|mut params| {
            if values.is_object() {
                let rendered = self.style.render_all(&values, &self.of(&params).values);
                params["values"] = rendered.map_err(|why| generator.about("values", &why))?;
            }
            Ok(self.of(&params))
        });
        extended.collect()
    }

    fn clusters(&self, generator: &mut Fields) -> Result<Vec<Params>, String> {
        if generator.flag("flatList") {
            return Err(generator.about("flatList", "the import does not convert it"));
        }
        if self.keeps_selector {
            let wanted = generator.take("selector");
            generator.note("selector", "now selects the Clusters of the fleet by their labels");
            let any = cluster(ANY_CLUSTER, ANY_CLUSTER, &Value::Null);
            let all = self.with_values(vec![any], generator)?.into_iter();
            return Ok(all.map(|it| Params { selector: Some(wanted.clone()), ..it }).collect());
        }
        let has_selector = is_set(generator.get("selector"));
        let wanted = selector(generator, "selector")?;
        let mut all = Vec::new();
        if !self.input.has_clusters() {
            let why =
                "the template differs by cluster, so the input needs Argo CD's cluster Secrets";
            return Err(generator.about("", why));
        }
        let stored = self.input.secrets("cluster").filter(|_| self.only.is_none());
        for it in stored.chain(self.only) {
            if wanted.matches(&labels_of(&it["metadata"]["labels"])) {
                all.push(cluster(&data(it, "server"), &data(it, "name"), it));
            }
        }
        if !has_selector && self.only.is_none() && self.input.lacks_own_secret() {
            all.push(cluster(IN_CLUSTER_SERVER, IN_CLUSTER_NAME, &Value::Null));
        }
        self.with_values(all, generator)
    }

    /// The second generator may use the parameters of the first one, and these win.
    fn matrix(&self, generator: &mut Fields) -> Result<Vec<Params>, String> {
        let Ok([first, second]) = <[Value; 2]>::try_from(generator.list("generators")) else {
            return Err(generator.about("generators", "a matrix needs two generators"));
        };
        let mut all = Vec::new();
        for outer in generator.nested("generators[0]", first, |it| self.params(it))? {
            let second = self.interpolated(&second, &outer.values);
            let second = second.map_err(|why| generator.about("generators[1]", &why))?;
            for mut it in generator.nested("generators[1]", second, |it| self.params(it))? {
                merge(&mut it.values, outer.values.clone());
                all.push(Params { selector: it.selector.or(outer.selector.clone()), ..it });
            }
        }
        Ok(all)
    }

    /// A generator's `values` may also use its own parameters, so they can stay for later.
    fn interpolated(&self, generator: &Value, params: &Value) -> Result<Value, String> {
        let mut generator = generator.clone();
        let pointers = ["/clusters/values", "/git/values"];
        let values = pointers.map(|it| generator.pointer_mut(it).map(Value::take));
        let mut generator = self.style.render_all(&generator, params)?;
        let strict = self.style.strict();
        for (pointer, values) in pointers.into_iter().zip(values) {
            if let (Some(target), Some(Value::Object(values))) =
                (generator.pointer_mut(pointer), values)
            {
                let render = |(name, it)| (name, strict.render_all(&it, params).unwrap_or(it));
                *target = values.into_iter().map(render).collect();
            }
        }
        Ok(generator)
    }

    fn merged(&self, generator: &mut Fields) -> Result<Vec<Params>, String> {
        let keys: Vec<String> = generator.list("mergeKeys").iter().map(scalar).collect();
        let mut lists = generator.each("generators", |it| self.params(it)).into_iter();
        let (Some(base), false) = (lists.next(), keys.is_empty()) else {
            return Err(generator.about("", "it needs mergeKeys and generators"));
        };
        let mut base = base?;
        for other in lists.collect::<Result<Vec<_>, _>>()?.into_iter().flatten() {
            let is_match =
                |it: &&mut Params| keys.iter().all(|key| it.values[key] == other.values[key]);
            if let Some(found) = base.iter_mut().find(is_match) {
                merge(&mut found.values, other.values);
            }
        }
        Ok(base)
    }
}

fn list(generator: &mut Fields) -> Result<Vec<Value>, String> {
    let mut elements = generator.list("elements");
    let documents = yaml::documents(&generator.text("elementsYaml"), Reading::Kubectl);
    for it in documents.map_err(|_| generator.about("elementsYaml", "it is not valid YAML"))? {
        elements.extend(it.value.as_array().into_iter().flatten().cloned());
    }
    let is_valid = elements.iter().all(Value::is_object);
    if is_valid { Ok(elements) } else { Err(generator.about("elements", "each must be a map")) }
}

fn cluster(server: &str, name: &str, secret: &Value) -> Value {
    let map = |name: &str| json!(labels_of(&secret["metadata"][name]));
    json!({"name": name, "nameNormalized": normalize(name), "server": server,
        "project": data(secret, "project"),
        "metadata": {"labels": map("labels"), "annotations": map("annotations")}})
}

fn selector(generator: &mut Fields, field: &str) -> Result<Selector, String> {
    let selector = Selector::from_value(&generator.take(field));
    selector.map_err(|error| generator.about(field, &error.to_string()))
}
