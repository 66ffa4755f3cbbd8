//! The configurations that act on this server. `follow` keeps them equal to the stored ones.

use std::{collections::BTreeMap, sync::Arc};

use kogge_cel::kubernetes::Programs;
use serde_json::Value;

#[derive(Clone, Default)]
pub(crate) struct Configured(BTreeMap<(String, String), Arc<Configuration>>);

pub(crate) struct Configuration {
    pub object: Value,
    pub programs: Programs,
}

impl Configured {
    /// `None` removes the object.
    pub fn set(&mut self, kind: &str, name: &str, object: Option<Value>) {
        let key = (kind.to_owned(), name.to_owned());
        match object {
            Some(object) => self
                .0
                .insert(key, Arc::new(Configuration { object, programs: Programs::default() })),
            None => self.0.remove(&key),
        };
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// In the order of their names.
    pub fn of_kind<'a>(&'a self, kind: &'a str) -> impl Iterator<Item = &'a Configuration> {
        self.0.iter().filter(move |((own, _), _)| *own == kind).map(|(_, it)| &**it)
    }
}
