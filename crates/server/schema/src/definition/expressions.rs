//! Checks the rules in CEL of one schema: their syntax, names and fields, but not their types or cost.

use kogge_cel::kubernetes::{Fault, Program, Programs};
use kogge_model::json::{items, text};
use serde_json::Value;

use crate::{path::Path, rules::RULES, validate::causes::Causes};

const VARIABLES: [&str; 2] = ["self", "oldSelf"];

#[derive(Clone, Copy)]
pub(super) struct Place<'a> {
    pub schema: &'a Value,
    /// Whether the value has apiVersion, kind and metadata.
    pub is_resource: bool,
    pub has_old: bool,
}

/// Returns a warning for each expression that this server cannot evaluate.
pub fn check(
    place: Place<'_>,
    programs: &Programs,
    path: &Path,
    causes: &mut Causes,
) -> Vec<String> {
    let list = path.field(RULES);
    let mut warnings = Vec::new();
    for (index, rule) in items(&place.schema[RULES]).iter().enumerate() {
        let path = list.index(index);
        fields(rule, place.schema, &path, causes);
        for field in ["rule", "messageExpression"]
            .into_iter()
            .filter(|it| !text(&rule[it]).trim().is_empty())
        {
            let source = &rule[field];
            let at = path.field(field);
            match compile(text(source), place, programs) {
                Err(Fault::Wrong(why)) => {
                    causes.invalid(&at, source, format!("compilation failed: {why}"));
                }
                Err(Fault::Limit(why)) => {
                    warnings.push(format!("{at}: only clusters will check this rule: {why}"));
                }
                Ok(it) if field == "rule" && it.uses("oldSelf") && !place.has_old => {
                    causes.invalid(
                        &at,
                        source,
                        "oldSelf cannot be used on the uncorrelatable portion of the schema",
                    );
                }
                Ok(it)
                    if field == "rule"
                        && !it.uses("oldSelf")
                        && rule.get("optionalOldSelf").is_some() =>
                {
                    causes.invalid(
                        &path.field("optionalOldSelf"),
                        &rule["optionalOldSelf"],
                        "may not be set if oldSelf is not used in rule",
                    );
                }
                Ok(_) => {}
            }
        }
    }
    warnings
}

fn fields(rule: &Value, schema: &Value, path: &Path, causes: &mut Causes) {
    let source = text(&rule["rule"]).trim();
    let message = text(&rule["message"]).trim();
    if source.is_empty() {
        causes.required(&path.field("rule"), "rule is not specified");
    } else if message.contains('\n') {
        causes.invalid(
            &path.field("message"),
            &rule["message"],
            "message must not contain line breaks",
        );
    } else if source.contains('\n') && message.is_empty() {
        causes.required(
            &path.field("message"),
            "message must be specified if rule contains line breaks",
        );
    }
    causes.one_of(
        rule,
        path,
        "reason",
        &["FieldValueDuplicate", "FieldValueForbidden", "FieldValueInvalid", "FieldValueRequired"],
    );
    // A quoted name may have dots.
    let plain = text(&rule["fieldPath"]).split("['").next().unwrap_or_default();
    let names: Vec<String> = plain.split('.').skip(1).map(str::to_owned).collect();
    if !plain.is_empty() && (!plain.starts_with('.') || undefined(schema, false, &names).is_some())
    {
        causes.invalid(
            &path.field("fieldPath"),
            &rule["fieldPath"],
            "fieldPath must be a valid path",
        );
    }
}

fn compile(source: &str, place: Place<'_>, programs: &Programs) -> Result<Program, Fault> {
    let program = programs.get(source)?;
    program.check_variables(&VARIABLES)?;
    let mut paths = VARIABLES.iter().flat_map(|it| program.paths_in(it));
    if let Some(name) = paths.find_map(|it| undefined(place.schema, place.is_resource, it)) {
        return Err(Fault::Wrong(format!("undefined field '{name}'")));
    }
    drop(paths);
    Ok(program)
}

/// The first of a chain of fields that a schema lacks.
fn undefined<'a>(schema: &Value, is_resource: bool, names: &'a [String]) -> Option<&'a String> {
    let (name, rest) = names.split_first()?;
    if is_resource && ["apiVersion", "kind", "metadata"].contains(&name.as_str())
        || schema["type"] != "object"
    {
        return None;
    }
    let field = schema["properties"].get(name).or_else(|| schema.get("additionalProperties"));
    field.map_or(Some(name), |it| undefined(it, it["x-kubernetes-embedded-resource"] == true, rest))
}
