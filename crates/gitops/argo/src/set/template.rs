//! Inserts parameters into the strings of a template, so that no parameter can add a field.

use kogge_gotemplate::{MissingKey, render_with_string_maps};
use serde_json::{Map, Value};

use super::values::flat;

/// The bytes of all strings of one result. The hub stores no larger object.
const LARGEST: usize = 3 << 20;

/// The parameters in which Go finds an empty text for a missing key.
const STRING_MAPS: [&str; 3] = ["/values", "/metadata/labels", "/metadata/annotations"];

#[derive(Clone, Copy)]
pub enum Style {
    /// `{{name}}` stands for a parameter. An unknown name stays as it is.
    Plain,
    Go(MissingKey),
}

impl Style {
    /// Reads a set's `goTemplate` and `goTemplateOptions`.
    pub fn of(is_go: bool, options: &[String]) -> Result<Self, String> {
        if !is_go {
            return Ok(Self::Plain);
        }
        MissingKey::of_options(options).map(Self::Go).map_err(|it| it.to_string())
    }

    pub fn is_plain(self) -> bool {
        matches!(self, Self::Plain)
    }

    /// Plain templates have no nested parameters. Their names contain the dots.
    pub fn params(self, nested: Value) -> Value {
        if self.is_plain() { flat(&nested) } else { nested }
    }

    /// The same style, in which a missing parameter of Go's templates is an error.
    #[must_use]
    pub fn strict(self) -> Self {
        if self.is_plain() { self } else { Self::Go(MissingKey::Error) }
    }

    pub fn render(self, text: &str, params: &Value) -> Result<String, String> {
        match self {
            _ if !text.contains("{{") => Ok(text.to_owned()),
            Self::Plain => plain(text, params),
            Self::Go(missing) => render_with_string_maps(text, params, &STRING_MAPS, missing)
                .map_err(|it| it.to_string()),
        }
    }

    /// Renders all strings and keys. As in Argo CD, fields that are null are dropped.
    pub fn render_all(self, template: &Value, params: &Value) -> Result<Value, String> {
        self.render_within(template, params, &mut 0)
    }

    /// `size` counts the bytes of the strings.
    fn render_within(
        self,
        template: &Value,
        params: &Value,
        size: &mut usize,
    ) -> Result<Value, String> {
        let text = |text: &str, size: &mut usize| {
            let rendered = self.render(text, params)?;
            *size += rendered.len();
            if *size > LARGEST { Err(too_large()) } else { Ok(rendered) }
        };
        match template {
            Value::String(template) => text(template, size).map(Value::from),
            Value::Array(items) => {
                items.iter().map(|it| self.render_within(it, params, size)).collect()
            }
            Value::Object(fields) => {
                let mut rendered = Map::new();
                for (name, field) in fields.iter().filter(|(_, field)| !field.is_null()) {
                    let field = self.render_within(field, params, size);
                    rendered
                        .insert(text(name, size)?, field.map_err(|why| format!("{name}: {why}"))?);
                }
                Ok(rendered.into())
            }
            other => Ok(other.clone()),
        }
    }
}

fn too_large() -> String {
    format!("the result is larger than {} MiB", LARGEST >> 20)
}

fn plain(mut rest: &str, params: &Value) -> Result<String, String> {
    let mut result = String::new();
    while let Some((before, after)) = rest.split_once("{{") {
        let Some((name, after)) = after.split_once("}}") else { break };
        result.push_str(before);
        match params[name.trim()].as_str() {
            Some(value) => result.push_str(value),
            None => result.extend(["{{", name, "}}"]),
        }
        if result.len() > LARGEST {
            return Err(too_large());
        }
        rest = after;
    }
    Ok(result + rest)
}
