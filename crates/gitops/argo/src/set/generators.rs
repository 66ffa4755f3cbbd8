//! Computes the parameters of a set's entries, with the generators list, clusters, git, matrix and merge.

use std::{cell::Cell, collections::BTreeMap};

use kogge_model::{
    Selector,
    json::entries,
    labels_of,
    yaml::{self, Reading},
};
use serde_json::{Value, json};

use super::{
    Error, Set,
    git::Naming,
    spec::{self, Clusters, Combination, GENERATORS, Git, List},
    template::Style,
    values::{flat, merge},
};

/// As in Argo CD, a matrix or a merge in another one can have no third.
const DEEPEST: usize = 2;

/// The work of all generators of a set, in bytes of parameters and of paths. It ends a huge matrix.
const MOST_WORK: usize = 64 << 20;
/// The work for one entry beside its bytes, and for one path that is compared with patterns.
const ENTRY: usize = 512;
const PATH: usize = 8;

pub(super) struct Generators<'a> {
    set: &'a Set<'a>,
    style: Style,
    work: Cell<usize>,
}

impl<'a> Generators<'a> {
    pub fn new(set: &'a Set<'a>, style: Style) -> Self {
        Self { set, style, work: Cell::new(0) }
    }

    /// `field` is the place of the generator in the set.
    pub fn params(&self, generator: &Value, field: &str) -> Result<Vec<Value>, Error> {
        let mut kinds =
            entries(generator).filter(|(name, it)| *name != "selector" && !it.is_null());
        let (Some((kind, own)), None) = (kinds.next(), kinds.next()) else {
            return Err(Error::at(
                field,
                "exactly one generator is needed, such as `clusters: {}`",
            ));
        };
        let selector = selector(&generator["selector"], &format!("{field}.selector"))?;
        let field = &format!("{field}.{kind}");
        let mut own = own.clone();
        own.as_object_mut().map(|it| it.remove("template"));
        let mut all = match kind.as_str() {
            "list" => self.list(spec::read(own, field)?, field)?,
            "clusters" => self.clusters(&spec::read(own, field)?, field)?,
            "git" => self.git(&spec::read(own, field)?, field)?,
            "matrix" | "merge" if field.matches("generators").count() > DEEPEST => {
                return Err(Error::at(field, "a matrix or a merge can be nested only once"));
            }
            "matrix" => self.matrix(spec::read(own, field)?, field)?,
            "merge" => self.merged(&spec::read(own, field)?, field)?,
            _ => {
                let known = GENERATORS.join(", ");
                return Err(Error::Unsupported(format!(
                    "{field} is not supported; the hub has the generators {known}"
                )));
            }
        };
        if !selector.0.is_empty() {
            all.retain(|it| selector.matches(&labels_of(&flat(it))));
        }
        Ok(all)
    }

    fn spend(&self, work: usize, field: &str) -> Result<(), Error> {
        self.work.set(self.work.get() + work);
        if self.work.get() > MOST_WORK {
            return Err(Error::at(field, "the generators yield too many or too large entries"));
        }
        Ok(())
    }

    fn counted(&self, params: Value, field: &str) -> Result<Value, Error> {
        self.spend(ENTRY + params.to_string().len(), field).map(|()| params)
    }

    fn list(&self, list: List, field: &str) -> Result<Vec<Value>, Error> {
        let mut elements = list.elements;
        let invalid = || Error::at(field, "elementsYaml is not a list in YAML");
        let documents = yaml::documents(&list.elements_yaml, Reading::Kubectl);
        match documents.map_err(|_| invalid())?.into_iter().next().map(|it| it.value) {
            None | Some(Value::Null) => {}
            Some(Value::Array(further)) => elements.extend(further),
            Some(_) => return Err(invalid()),
        }
        if !elements.iter().all(Value::is_object) {
            return Err(Error::at(field, "each element must be a map"));
        }
        elements.into_iter().map(|it| self.counted(self.style.params(it), field)).collect()
    }

    fn clusters(&self, generator: &Clusters, field: &str) -> Result<Vec<Value>, Error> {
        let selector = selector(&generator.selector, &format!("{field}.selector"))?;
        let selected = self.set.clusters.iter().filter(|it| it.is_selected(&selector));
        let all = selected.map(|it| self.style.params(it.params())).collect();
        let all = self.with_values(all, &generator.values, field)?;
        Ok(if generator.flat_list { vec![json!({"clusters": all})] } else { all })
    }

    fn git(&self, generator: &Git, field: &str) -> Result<Vec<Value>, Error> {
        if generator.repo_url.is_empty() {
            return Err(Error::at(field, "repoURL is missing"));
        }
        let source = spec::source(&generator.repo_url, &generator.revision);
        let index = spec::sources(self.set.spec).iter().position(|it| *it == source);
        let Some(checkout) = index.and_then(|it| self.set.checkouts.get(it)) else {
            return Err(Error::Unsupported(format!(
                "{field}: a parameter in repoURL or revision is not supported; write one generator \
                 for each repository and revision"
            )));
        };
        let Git { directories, files, .. } = generator;
        self.spend(checkout.paths() * PATH * (directories.len() + files.len()), field)?;
        let naming = Naming { prefix: &generator.path_param_prefix, style: self.style };
        let all = if !directories.is_empty() {
            checkout.directories(directories, naming)
        } else if !files.is_empty() {
            checkout.files(files, naming).map_err(|why| Error::at(field, why))?
        } else {
            return Err(Error::at(field, "directories or files are needed"));
        };
        self.with_values(all, &generator.values, field)
    }

    /// Adds the generator's `values`, which are templates themselves.
    fn with_values(
        &self,
        all: Vec<Value>,
        values: &BTreeMap<String, String>,
        field: &str,
    ) -> Result<Vec<Value>, Error> {
        let extend = |mut params: Value| {
            if !values.is_empty() {
                let rendered = self.style.render_all(&json!({"values": values}), &params);
                let rendered = rendered.map_err(|why| Error::at(field, why))?;
                params.as_object_mut().map(|it| it.remove("values"));
                merge(&mut params, self.style.params(rendered));
            }
            self.counted(params, field)
        };
        all.into_iter().map(extend).collect()
    }

    /// The second generator may use the parameters of the first one, and these win.
    fn matrix(&self, matrix: Combination, field: &str) -> Result<Vec<Value>, Error> {
        let Ok([first, second]) = <[Value; 2]>::try_from(matrix.generators) else {
            return Err(Error::at(field, "a matrix needs two generators"));
        };
        let inner_field = format!("{field}.generators[1]");
        let mut all = Vec::new();
        for outer in self.params(&first, &format!("{field}.generators[0]"))? {
            let second = interpolated(&second, &outer, self.style);
            let second =
                self.counted(second.map_err(|why| Error::at(&inner_field, why))?, field)?;
            for mut params in self.params(&second, &inner_field)? {
                let differs = |(name, value): &(&String, &Value)| {
                    self.style.is_plain() && outer.get(name).is_some_and(|it| it != *value)
                };
                if let Some((name, _)) = entries(&params).find(differs) {
                    let why =
                        format!("both generators have the parameter {name}, with other values");
                    return Err(Error::at(field, why));
                }
                merge(&mut params, outer.clone());
                all.push(self.counted(params, field)?);
            }
        }
        Ok(all)
    }

    /// Later generators change the entries of the first one, and add none.
    fn merged(&self, generator: &Combination, field: &str) -> Result<Vec<Value>, Error> {
        let Combination { generators, merge_keys } = generator;
        if generators.len() < 2 || merge_keys.is_empty() {
            return Err(Error::at(field, "a merge needs mergeKeys, and two or more generators"));
        }
        let mut base = BTreeMap::new();
        for (index, generator) in generators.iter().enumerate() {
            let field = format!("{field}.generators[{index}]");
            let mut by_key = BTreeMap::new();
            for params in self.params(generator, &field)? {
                let key = json!(merge_keys.iter().map(|it| &params[it]).collect::<Vec<_>>());
                if by_key.insert(key.to_string(), params).is_some() {
                    return Err(Error::at(
                        &field,
                        format!("two entries have the merge keys {key}"),
                    ));
                }
            }
            if index == 0 {
                base = by_key;
                continue;
            }
            for (key, params) in by_key {
                base.entry(key).and_modify(|it| merge(it, params));
            }
        }
        Ok(base.into_values().collect())
    }
}

/// Inserts the parameters of a matrix's first generator into its second one. A generator's `values` may
/// also use its own parameters, so they can stay for later.
pub fn interpolated(generator: &Value, params: &Value, style: Style) -> Result<Value, String> {
    let mut generator = generator.clone();
    let pointers = value_pointers(&generator);
    let values: Vec<_> =
        pointers.iter().map(|it| generator.pointer_mut(it).map(Value::take)).collect();
    let mut generator = style.render_all(&generator, params)?;
    for (pointer, values) in pointers.iter().zip(values) {
        let owner = generator.pointer_mut(pointer.trim_end_matches("/values"));
        if let (Some(Value::Object(owner)), Some(Value::Object(values))) = (owner, values) {
            let render = |(name, it)| (name, style.strict().render_all(&it, params).unwrap_or(it));
            owner.insert("values".to_owned(), values.into_iter().map(render).collect());
        }
    }
    Ok(generator)
}

/// The places of the `values` in a generator, and in those that it combines.
fn value_pointers(generator: &Value) -> Vec<String> {
    let mut all = vec!["/clusters/values".to_owned(), "/git/values".to_owned()];
    for kind in ["matrix", "merge"] {
        for (index, inner) in
            kogge_model::json::items(&generator[kind]["generators"]).iter().enumerate()
        {
            all.extend(
                value_pointers(inner).iter().map(|it| format!("/{kind}/generators/{index}{it}")),
            );
        }
    }
    all
}

fn selector(value: &Value, field: &str) -> Result<Selector, Error> {
    let is_known = |name: &str| ["matchLabels", "matchExpressions"].contains(&name);
    if let Some((name, _)) = entries(value).find(|(name, _)| !is_known(name)) {
        return Err(Error::at(
            field,
            format!("unknown field {name}; use matchLabels or matchExpressions"),
        ));
    }
    Selector::from_value(value).map_err(|it| Error::at(field, it))
}
