//! Templates as their authors wrote them. This is the content that clusters get.

use std::{borrow::Cow, sync::Arc};

use kogge_apiserver::{ApiServer, Resource, intent};
use kogge_model::ObjectKey;
use kogge_sync::{
    couple::couple,
    strip::{INTERNAL_MANAGER, strip},
};
use serde_json::Value;

use crate::templates;

/// Reads templates by the schemas of the hub's API server.
#[derive(Clone)]
pub struct Written(ApiServer);

impl Written {
    pub fn new(server: ApiServer) -> Self {
        Self(server)
    }

    /// Returns the part of a stored template that is meant for clusters, without the hub's defaults
    /// and without fields that belong to one cluster. A kind that is no longer served is returned
    /// unchanged.
    pub fn of(&self, template: &Value) -> Value {
        let version = templates::written_version(template);
        let mut template = Cow::Borrowed(template);
        if template.get("apiVersion").is_some_and(|it| it != version) {
            template.to_mut()["apiVersion"] = version.into();
        }
        let template = &*template;
        couple(strip(match self.resource(template) {
            Some(resource) => intent::strip_defaults(&resource, template, INTERNAL_MANAGER),
            None => template.clone(),
        }))
    }

    /// Adds the hub's defaults. Fails if a field has the wrong type.
    pub fn with_defaults(&self, object: &Value) -> Result<Value, String> {
        let Some(resource) = self.resource(object) else { return Ok(object.clone()) };
        intent::with_defaults(&resource, object).map_err(|it| it.to_string())
    }

    fn resource(&self, template: &Value) -> Option<Arc<Resource>> {
        let group = ObjectKey::of(template).group;
        let api_version = kogge_model::object::text(template, "/apiVersion");
        let version = api_version.rsplit('/').next().unwrap_or_default();
        let kind = kogge_model::object::text(template, "/kind");
        self.0.registry().find_kind(&group, version, kind).cloned()
    }
}
