//! The types of objects: one compact type graph for all built-in kinds, and one for each custom
//! kind. Pure.
//!
//! Reading order: this file is the interface for patches, field sets, defaults, validation, pruning
//! and OpenAPI. `graph` holds the data. `builtin` builds the graph of the built-in kinds from a
//! generated table, `structural` those of custom kinds from OpenAPI v3. `defaults`, `prune` and
//! `validate` walk a graph and an object together. `names` has the rules for names, and `status` the refusals.

mod builtin;
pub mod builtin_defaults;
pub mod defaults;
pub mod definition;
mod graph;
pub mod intake;
pub mod names;
pub mod normalize;
mod path;
pub mod prune;
pub mod rules;
pub mod status;
mod structural;
pub mod validate;
pub mod warnings;

use serde_json::Value;

use self::graph::{Field, Flags, NONE, Node};
pub use self::{
    builtin::{Builtin, ResourceRow, Subresource, builtin},
    graph::{Format, Schema},
};
pub use self::{definition::servable::check as check_structural, graph::Rules};

/// A node of a type graph.
#[derive(Clone, Copy, Debug)]
pub struct Type<'a> {
    schema: &'a Schema,
    node: u32,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Shape {
    /// Any value (`x-kubernetes-preserve-unknown-fields`, RawExtension).
    #[default]
    Any,
    String,
    Integer,
    Number,
    Boolean,
    IntOrString,
    /// Named fields.
    Object,
    /// Any keys; all values have one type ([`Type::item`]).
    Map,
    /// Elements of one type ([`Type::item`]).
    List,
}

/// `x-kubernetes-list-type` with its keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListKind<'a> {
    Atomic,
    Set,
    Map(&'a [Box<str>]),
}

impl<'a> Type<'a> {
    fn at(schema: &'a Schema, node: u32) -> Self {
        match schema.nodes[node as usize].link {
            NONE => Self { schema, node },
            link => Type { schema: builtin().schema(), node: link },
        }
    }

    fn node(self) -> &'a Node {
        &self.schema.nodes[self.node as usize]
    }

    pub fn shape(self) -> Shape {
        self.node().shape
    }

    /// The format of a scalar.
    pub fn format(self) -> Format {
        self.node().format
    }

    /// The type of a named field of an object.
    pub fn field(self, name: &str) -> Option<Type<'a>> {
        let fields = self.own_fields();
        let at = fields.binary_search_by(|it| self.schema.text(it.name).cmp(name)).ok()?;
        Some(Self::at(self.schema, fields[at].node))
    }

    /// A field with its attributes.
    pub fn named_field(self, name: &str) -> Option<NamedField<'a>> {
        let fields = self.own_fields();
        let at = fields.binary_search_by(|it| self.schema.text(it.name).cmp(name)).ok()?;
        Some(self.named(&fields[at]))
    }

    fn named(self, field: &'a Field) -> NamedField<'a> {
        NamedField {
            name: self.schema.text(field.name),
            ty: Self::at(self.schema, field.node),
            required: field.required,
            omit_empty: field.omit_empty,
            path: field.path,
        }
    }

    /// The named fields of an object, in order of name.
    pub fn fields(self) -> impl Iterator<Item = NamedField<'a>> {
        self.own_fields().iter().map(move |it| self.named(it))
    }

    fn own_fields(self) -> &'a [Field] {
        self.schema.fields_of(self.node().body)
    }

    /// The type of a map's values or a list's elements.
    pub fn item(self) -> Option<Type<'a>> {
        match self.node().item {
            NONE => None,
            item => Some(Self::at(self.schema, item)),
        }
    }

    /// The name of an object's type, such as `io.k8s.api.core.v1.Pod`; empty in custom kinds.
    pub fn name(self) -> &'a str {
        self.schema.body(self.node().body).map_or("", |it| self.schema.text(it.name))
    }

    /// The last word of [`Type::name`].
    pub fn short_name(self) -> &'a str {
        self.name().rsplit('.').next().unwrap_or_default()
    }

    /// Whether the object, map or list has one owner and is replaced as a whole.
    pub fn is_atomic(self) -> bool {
        let node = self.node();
        let body = self.schema.body(node.body);
        node.flags.has(Flags::ATOMIC) || body.is_some_and(|it| it.atomic)
    }

    /// How the elements of a list are identified.
    pub fn list_kind(self) -> ListKind<'a> {
        let node = self.node();
        if node.flags.has(Flags::LIST_MAP) {
            ListKind::Map(&self.schema.keys[node.keys as usize])
        } else if node.flags.has(Flags::LIST_SET) {
            ListKind::Set
        } else {
            ListKind::Atomic
        }
    }

    /// Whether the schema sets `x-kubernetes-list-type`, even to `atomic`.
    pub fn has_list_type(self) -> bool {
        self.node().flags.has(Flags::LIST_ATOMIC) || self.list_kind() != ListKind::Atomic
    }

    /// `x-kubernetes-patch-merge-key`, of a list in a strategic merge patch.
    pub fn patch_merge_key(self) -> Option<&'a str> {
        match self.node().merge_key {
            NONE => None,
            key => Some(self.schema.text(key)),
        }
    }

    /// Whether `x-kubernetes-patch-strategy` contains `merge`, `replace` or `retainKeys`.
    pub fn has_patch_strategy(self, strategy: &str) -> bool {
        Flags::strategy(strategy).is_some_and(|flag| self.node().flags.has(flag))
    }

    /// Whether unknown fields are kept instead of pruned.
    pub fn preserves_unknown(self) -> bool {
        self.node().flags.has(Flags::PRESERVE)
    }

    /// Whether the object has its own apiVersion, kind and metadata
    /// (`x-kubernetes-embedded-resource`).
    pub fn is_embedded(self) -> bool {
        self.node().flags.has(Flags::EMBEDDED)
    }

    /// Whether null is a value. Otherwise it means that the field is absent.
    pub fn is_nullable(self) -> bool {
        self.node().flags.has(Flags::NULLABLE)
    }

    pub fn default(self) -> Option<&'a Value> {
        match self.node().default {
            NONE => None,
            default => Some(&self.schema.values[default as usize]),
        }
    }

    /// Validation rules beyond the type. Only custom kinds have them.
    pub(crate) fn rules(self) -> Option<&'a Rules> {
        match self.node().rules {
            NONE => None,
            rules => Some(&self.schema.rules[rules as usize]),
        }
    }

    /// The type of a node that [`Rules`] refer to (`anyOf` and the like).
    pub(crate) fn branch(self, node: u32) -> Type<'a> {
        Self::at(self.schema, node)
    }
}

/// A field of an object type.
#[derive(Clone, Copy, Debug)]
pub struct NamedField<'a> {
    pub name: &'a str,
    pub ty: Type<'a>,
    pub required: bool,
    /// Whether Kubernetes omits the field when it is empty.
    pub omit_empty: bool,
    /// Protobuf field numbers; see [`graph::Field`]. Numbers of inlining messages are in the higher
    /// bits.
    pub path: u32,
}

#[cfg(test)]
mod custom_tests;
#[cfg(test)]
mod tests;
