//! A row of the table: one version of a kind.

use std::{borrow::Cow, sync::Arc};

use bytes::Bytes;
use kogge_cel::kubernetes::Programs;
use kogge_model::{Part, object::api_version};
use serde_json::Value;

use super::row::{Column, KindRow, OnDefinition, ScalePaths, Scope, VersionRow};
use crate::{
    convert::{self, Conversion},
    names::NameRule,
    object,
    schema::{Schema, Type, builtin, builtin_defaults, defaults, intake, rules, validate},
    status::{Failure, StatusDetails, qualified},
};

/// One version of a kind.
#[derive(Debug)]
pub struct Resource {
    pub group: String,
    pub version: String,
    pub kind: String,
    pub plural: String,
    pub singular: String,
    pub short_names: Vec<String>,
    pub categories: Vec<String>,
    pub scope: Scope,
    pub status: bool,
    pub scale: Option<ScalePaths>,
    pub columns: Vec<Column>,
    pub selectable: Vec<String>,
    pub verbs: Verbs,
    /// Whether a CustomResourceDefinition or the embedder defines the kind.
    pub custom: bool,
    /// Whether a webhook converts between the versions of the kind. This server calls none.
    pub has_webhook: bool,
    /// Whether a [fallback](VersionRow::has_fallbacks) defines the kind.
    pub is_fallback: bool,
    pub(crate) has_fallbacks: bool,
    /// The warning for each request in this version.
    pub(crate) deprecation: Option<String>,
    pub(crate) is_served: bool,
    pub(crate) on_definition: OnDefinition,
    pub(crate) is_storage_version: bool,
    /// The storage prefix `/group/plural/`. The core group is `core`.
    pub(crate) prefix: String,
    pub(crate) api_version: String,
    /// The apiVersion of stored bytes.
    stored_as: String,
    /// The conversion, if the schema differs from that of the stored version.
    conversion: Option<&'static Conversion>,
    /// An object from before this revision may lack a default of its definition, and gets it when it is read.
    pub(crate) defaults_since: u64,
    /// The start of served objects.
    head: String,
    pub(crate) name_rule: NameRule,
    /// The schema of a custom kind as it was defined. `schema` is its type graph.
    pub(crate) open_api: Value,
    schema: Option<Schema>,
    /// The rules in CEL, if the schema has any.
    pub(crate) rules: Option<Programs>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verbs {
    /// Stored, with all verbs.
    All,
    /// Stored, with all verbs except `deletecollection`.
    NoCollection,
    /// Never stored (access reviews).
    CreateOnly,
    /// Never stored, with `get` and `list` (metrics).
    ReadOnly,
}

impl Resource {
    pub(crate) fn of(row: &KindRow, custom: bool) -> Vec<Arc<Self>> {
        let storage = row.versions.iter().find(|it| it.storage).or(row.versions.first());
        let storage = storage.map(|it| it.name.as_str()).unwrap_or_default();
        row.versions.iter().map(|it| Arc::new(Self::new(row, it, storage, custom))).collect()
    }

    fn new(row: &KindRow, version: &VersionRow, storage: &str, custom: bool) -> Self {
        let conversion = convert::of(&row.group, &version.name, &row.kind).filter(|_| !custom);
        let stored_in = conversion.and_then(|it| it.stored_in).unwrap_or((&row.group, storage));
        let (stored_group, stored_version) = stored_in;
        let stored_as = api_version(stored_group, stored_version);
        let api_version = api_version(&row.group, &version.name);
        let singular =
            if row.singular.is_empty() { row.kind.to_lowercase() } else { row.singular.clone() };
        Self {
            prefix: storage_prefix(stored_group, &row.plural),
            head: object::head(&api_version, &row.kind),
            name_rule: NameRule::of(&row.group, &row.plural),
            api_version,
            stored_as,
            conversion,
            defaults_since: 0,
            group: row.group.clone(),
            version: version.name.clone(),
            kind: row.kind.clone(),
            plural: row.plural.clone(),
            singular,
            short_names: row.short_names.clone(),
            categories: row.categories.clone(),
            scope: row.scope,
            status: version.status,
            scale: version.scale.clone(),
            columns: version.columns.clone(),
            selectable: version.selectable.clone(),
            verbs: match (version.create_only, version.no_collection) {
                _ if version.read_only => Verbs::ReadOnly,
                (true, _) => Verbs::CreateOnly,
                (false, true) => Verbs::NoCollection,
                (false, false) => Verbs::All,
            },
            schema: custom.then(|| Schema::of_kind(&version.schema)),
            rules: rules::has_any(&version.schema).then(Programs::default),
            open_api: version.schema.clone(),
            custom,
            has_webhook: false,
            is_fallback: false,
            has_fallbacks: version.has_fallbacks,
            deprecation: None,
            is_served: !version.not_served,
            on_definition: version.on_definition,
            is_storage_version: (row.group.as_str(), version.name.as_str()) == stored_in,
        }
    }

    pub fn is_namespaced(&self) -> bool {
        self.scope == Scope::Namespaced
    }

    /// `apps/v1`, or `v1` for the core group.
    pub fn api_version(&self) -> &str {
        &self.api_version
    }

    /// The apiVersion of the storage version.
    pub fn stored_as(&self) -> &str {
        &self.stored_as
    }

    /// Whether this version has each field of an object's content, and allows its value.
    pub fn fits(&self, object: &Value) -> bool {
        let (Some(ty), mut object) = (self.ty(), object.clone()) else { return false };
        if let Some(fields) = object.as_object_mut() {
            fields.remove("status");
            fields.insert("apiVersion".to_owned(), self.api_version.as_str().into());
        }
        intake::intake(self.kind_named(), ty, &mut object).is_ok_and(|unknown| unknown.is_empty())
            && validate::validate(self.kind_named(), ty, &object, None).is_empty()
    }

    /// `deployments.apps`, the format of messages.
    pub fn qualified(&self) -> String {
        qualified(&self.plural, &self.group)
    }

    pub(crate) fn is_replaced_by(&self, group: &str, plural: &str) -> bool {
        self.on_definition != OnDefinition::Refuse && self.is(group, plural)
    }

    pub(crate) fn is(&self, group: &str, plural: &str) -> bool {
        self.group == group && self.plural == plural
    }

    /// The type of the objects.
    pub(crate) fn ty(&self) -> Option<Type<'_>> {
        match &self.schema {
            Some(schema) => Some(schema.root()),
            None => builtin().kind(&self.api_version, &self.kind),
        }
    }

    /// The kind in the terms of `schema`.
    pub(crate) fn kind_named(&self) -> intake::Kind<'_> {
        intake::Kind { api_version: &self.api_version, kind: &self.kind, custom: self.custom }
    }

    /// Parses a stored object in this version, with its resourceVersion.
    pub(crate) fn read(&self, stored: &[u8], revision: u64) -> Value {
        self.read_part(stored, Part::Whole, revision)
    }

    /// Like [`Resource::read`], for at least this part of the object.
    pub(crate) fn read_part(&self, stored: &[u8], part: Part, revision: u64) -> Value {
        let mut object = object::parse_part(stored, part, revision, &self.api_version);
        if let Some(conversion) = self.conversion {
            (conversion.to_served)(&mut object);
        }
        if let Some(schema) = self.schema.as_ref().filter(|_| revision < self.defaults_since) {
            defaults::apply(schema.root(), &mut object);
        }
        object
    }

    /// Appends a stored object as it is served in this version, with its resourceVersion.
    pub(crate) fn write_served(&self, out: &mut Vec<u8>, stored: &[u8], revision: u64) {
        if self.conversion.is_none() && self.defaults_since <= revision {
            return object::write_served(out, &self.head, stored, revision);
        }
        let object = self.read(stored, revision);
        serde_json::to_writer(out, &object).expect("JSON always serialises into memory");
    }

    /// [`Resource::write_served`] for one object.
    pub(crate) fn served(&self, stored: &[u8], revision: u64) -> Bytes {
        let mut out = Vec::new();
        self.write_served(&mut out, stored, revision);
        out.into()
    }

    /// [`Resource::served`] for the storage version, without later defaults. So the embedder sees the
    /// same object before and after a restart.
    pub(crate) fn as_written(&self, stored: &[u8], revision: u64) -> Bytes {
        let mut out = Vec::new();
        object::write_served(&mut out, &self.head, stored, revision);
        out.into()
    }

    /// Converts an object of this version to the stored version, including defaults.
    pub(crate) fn stored_form<'o>(&self, object: &'o Value) -> Cow<'o, Value> {
        let Some(conversion) = self.conversion else { return Cow::Borrowed(object) };
        let mut object = object.clone();
        (conversion.to_stored)(&mut object);
        object["apiVersion"] = self.stored_as.as_str().into();
        builtin_defaults::apply(&self.stored_as, &self.kind, &mut object);
        Cow::Owned(object)
    }

    /// Encodes an object of this version for the store.
    pub(crate) fn to_stored(&self, object: &Value) -> Bytes {
        object::to_stored(&self.stored_form(object), &self.stored_as)
    }

    /// The stored name of a field at the top of an object.
    pub(crate) fn stored_name<'a>(&self, served: &'a str) -> &'a str {
        let mut names = self.conversion.iter().flat_map(|it| it.names);
        names.find(|(name, _)| *name == served).map_or(served, |(_, stored)| *stored)
    }

    /// The kind of the stored version in the terms of `schema`.
    pub(crate) fn stored_kind(&self) -> intake::Kind<'_> {
        intake::Kind { api_version: &self.stored_as, ..self.kind_named() }
    }

    /// The URL path of an object.
    pub fn path(&self, namespace: Option<&str>, name: &str) -> String {
        let root = if self.group.is_empty() { "/api" } else { "/apis" };
        let namespace_path = match namespace.filter(|_| self.is_namespaced()) {
            Some(namespace) => format!("namespaces/{namespace}/"),
            None => String::new(),
        };
        format!("{root}/{}/{namespace_path}{}/{name}", self.api_version, self.plural)
    }

    /// The storage key of an object.
    pub fn key(&self, namespace: Option<&str>, name: &str) -> String {
        match namespace.filter(|_| self.is_namespaced()) {
            Some(namespace) => format!("{}{namespace}/{name}", self.prefix),
            None => format!("{}{name}", self.prefix),
        }
    }

    /// Splits a storage key of this kind into namespace and name.
    pub(crate) fn locate<'k>(&self, key: &'k str) -> Option<(Option<&'k str>, &'k str)> {
        let rest = key.strip_prefix(&self.prefix)?;
        match (self.is_namespaced(), rest.split_once('/')) {
            (true, Some((namespace, name))) => Some((Some(namespace), name)),
            (false, None) => Some((None, rest)),
            _ => None,
        }
    }

    /// The storage prefix of all objects, or of those in one namespace.
    pub(crate) fn range(&self, namespace: Option<&str>) -> String {
        match namespace.filter(|_| self.is_namespaced()) {
            Some(namespace) => format!("{}{namespace}/", self.prefix),
            None => self.prefix.clone(),
        }
    }

    /// The error 403 for an object, whose name may be empty.
    pub fn forbidden(&self, name: &str, why: &str) -> Failure {
        let quoted = if name.is_empty() { String::new() } else { format!(" {name:?}") };
        Failure::forbidden(format!("{}{quoted} is forbidden: {why}", self.qualified()))
            .details(StatusDetails::named(&self.group, &self.plural, name))
    }

    pub fn not_found(&self, name: &str) -> Failure {
        Failure::not_found(&self.group, &self.plural, name)
    }
}

pub(crate) fn storage_prefix(group: &str, plural: &str) -> String {
    let group = if group.is_empty() { "core" } else { group };
    format!("/{group}/{plural}/")
}
