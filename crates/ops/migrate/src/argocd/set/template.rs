//! Inserts parameters into the strings of an ApplicationSet's template.
//!
//! Go templates may have fields, literals, parentheses, pipelines and the functions of [`call`].
//! Conditions, loops and variables are errors.

use serde_json::Value;

use crate::argocd::{
    app::sanitized,
    fields::{is_set, scalar},
};

/// Limits the nesting of parentheses.
const MAX_DEPTH: usize = 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Style {
    /// `{{name}}`. An unknown name stays as it is.
    Plain,
    /// `{{.name}}`. If it `is_strict`, an unknown name is an error.
    Go { is_strict: bool },
}

impl Style {
    /// Renders all strings of a value, the keys of maps included.
    pub fn render_all(self, value: &Value, params: &Value) -> Result<Value, String> {
        let entry = |(name, it): (&String, &Value)| {
            Ok((self.render(name, params)?, self.render_all(it, params)?))
        };
        match value {
            Value::String(text) => self.render(text, params).map(Value::from),
            Value::Array(items) => items.iter().map(|it| self.render_all(it, params)).collect(),
            Value::Object(fields) => fields.iter().map(entry).collect(),
            other => Ok(other.clone()),
        }
    }

    fn render(self, mut rest: &str, params: &Value) -> Result<String, String> {
        let mut out = String::new();
        while let Some((before, action, after)) = next_action(rest) {
            rest = after;
            out += before;
            let Self::Go { is_strict } = self else {
                let found = params[action.trim()].as_str();
                out += &found.map_or_else(|| format!("{{{{{action}}}}}"), str::to_owned);
                continue;
            };
            if action.starts_with("- ") {
                out.truncate(out.trim_end().len());
            }
            if action.ends_with(" -") {
                rest = rest.trim_start();
            }
            let code = action.trim_start_matches("- ").trim_end_matches(" -");
            let value = Action { rest: code, params, is_strict }.pipeline(0);
            match value.map_err(|why| format!("{{{{{action}}}}}: {why}"))? {
                Value::Null => out += "<no value>",
                value => out += &scalar(&value),
            }
        }
        Ok(out + rest)
    }
}

fn next_action(text: &str) -> Option<(&str, &str, &str)> {
    let (before, rest) = text.split_once("{{")?;
    rest.split_once("}}").map(|(action, after)| (before, action, after))
}

/// Returns the first segment of each word in the actions of a text. These include all parameters
/// that the text uses.
pub fn roots(text: &str) -> impl Iterator<Item = &str> {
    let actions =
        text.split("{{").skip(1).filter_map(|it| it.split_once("}}")).map(|(action, _)| action);
    let words = actions.flat_map(|it| it.split([' ', '(', ')', '|', '"']));
    words.filter_map(|it| it.trim_start_matches(['-', '.', '$']).split('.').next())
}

struct Action<'a> {
    rest: &'a str,
    params: &'a Value,
    is_strict: bool,
}

impl<'a> Action<'a> {
    fn pipeline(&mut self, depth: usize) -> Result<Value, String> {
        let mut value = self.command(None, depth)?;
        while self.skip('|') {
            value = self.command(Some(value), depth)?;
        }
        let is_closed = if depth == 0 { self.rest.is_empty() } else { self.skip(')') };
        if is_closed { Ok(value) } else { Err("its parentheses do not match".to_owned()) }
    }

    fn command(&mut self, piped: Option<Value>, depth: usize) -> Result<Value, String> {
        self.rest = self.rest.trim_start();
        if !self.rest.starts_with(char::is_alphabetic) {
            return self.operand(depth);
        }
        let function = self.word();
        let mut arguments = Vec::new();
        while !self.rest.trim_start().is_empty() && !self.rest.trim_start().starts_with(['|', ')'])
        {
            arguments.push(self.operand(depth)?);
        }
        arguments.extend(piped);
        call(function, &arguments).ok_or_else(|| format!("kogge does not evaluate {function}"))
    }

    fn operand(&mut self, depth: usize) -> Result<Value, String> {
        if depth < MAX_DEPTH && self.skip('(') {
            return self.pipeline(depth + 1);
        }
        for quote in ['"', '`'] {
            if self.skip(quote) {
                let parts =
                    self.rest.split_once(quote).filter(|(literal, _)| !literal.contains('\\'));
                let (text, rest) = parts.ok_or("kogge does not evaluate this string")?;
                self.rest = rest;
                return Ok(text.into());
            }
        }
        let word = self.word();
        let Some(path) = word.strip_prefix('.') else {
            let number = word.parse::<i64>().map(Value::from);
            return number.map_err(|_| format!("kogge does not evaluate {word:?}"));
        };
        let mut names = path.split('.').filter(|it| !it.is_empty());
        match names.try_fold(self.params, |at, name| at.get(name)) {
            None if self.is_strict => Err(format!("the generator has no parameter {path}")),
            found => Ok(found.cloned().unwrap_or_default()),
        }
    }

    fn word(&mut self) -> &'a str {
        let end = self.rest.find([' ', '\n', '|', '(', ')']).unwrap_or(self.rest.len());
        let (word, rest) = self.rest.split_at(end);
        self.rest = rest;
        word
    }

    fn skip(&mut self, wanted: char) -> bool {
        self.rest = self.rest.trim_start();
        self.rest.strip_prefix(wanted).map(|rest| self.rest = rest).is_some()
    }
}

/// The functions of Go, Sprig and Argo CD that are usual in names and paths.
fn call(function: &str, arguments: &[Value]) -> Option<Value> {
    let texts: Vec<String> = arguments.iter().map(scalar).collect();
    let texts: Vec<&str> = texts.iter().map(String::as_str).collect();
    Some(match (function, texts.as_slice()) {
        ("index", [_, ..]) => {
            let step = |at: &Value, key: &Value| match key.as_u64() {
                Some(index) => at.get(usize::try_from(index).ok()?).cloned(),
                None => at.get(key.as_str()?).cloned(),
            };
            let found =
                arguments[1..].iter().try_fold(arguments[0].clone(), |at, it| step(&at, it));
            found.unwrap_or_else(|| "".into())
        }
        ("default", [_, _]) => {
            arguments[usize::from(is_set(&arguments[1]) && arguments[1] != 0)].clone()
        }
        ("dig", [keys @ .., _, _]) => {
            let found = keys.iter().try_fold(&arguments[keys.len() + 1], |at, key| at.get(key));
            found.unwrap_or(&arguments[keys.len()]).clone()
        }
        ("toJson" | "toYaml", [_]) => arguments[0].to_string().into(),
        ("toString", [it]) => (*it).into(),
        ("quote", [it]) => Value::from(*it).to_string().into(),
        ("lower", [it]) => it.to_lowercase().into(),
        ("upper", [it]) => it.to_uppercase().into(),
        ("trim", [it]) => it.trim().into(),
        ("normalize", [it]) => sanitized(it).into(),
        ("base", [it]) => it.rsplit('/').next()?.into(),
        ("trimPrefix", [prefix, it]) => it.strip_prefix(prefix).unwrap_or(it).into(),
        ("trimSuffix", [suffix, it]) => it.strip_suffix(suffix).unwrap_or(it).into(),
        ("trunc", [count, it]) => it.chars().take(count.parse().ok()?).collect::<String>().into(),
        ("replace", [old, new, it]) => it.replace(old, new).into(),
        ("printf", [format, values @ ..]) => {
            let format = format.replace("%v", "%s").replace("%d", "%s");
            let parts: Vec<&str> = format.split("%s").collect();
            let fits = parts.len() == values.len() + 1 && !parts.concat().contains('%');
            let pieces = parts
                .iter()
                .zip(values.iter().chain(&[""]))
                .flat_map(|(part, value)| [*part, *value]);
            fits.then(|| pieces.collect::<String>())?.into()
        }
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(text: &str, want: Result<&str, &str>) {
        let params = json!({"name": "EU_1", "path": {"segments": ["apps", "web"]}, "none": ""});
        let found = Style::Go { is_strict: true }.render(text, &params);
        assert_eq!(found.as_deref().map_err(|it| it.rsplit(": ").next().unwrap()), want);
    }

    #[test]
    fn go_templates_have_pipelines_and_functions() {
        check("{{.name | normalize}}-{{ index .path.segments 1 }}", Ok("eu-1-web"));
        check(r#"a {{- printf "-%s" (.none | default "x" | upper) -}} b"#, Ok("a-Xb"));
        check(r#"{{ dig "path" "env" "dev" . }}"#, Ok("dev"));
    }

    #[test]
    fn unknown_parts_of_a_go_template_are_errors() {
        check("{{.region}}", Err("the generator has no parameter region"));
        check("{{if .name}}a{{end}}", Err("kogge does not evaluate if"));
        check("{{ $a := 1 }}", Err(r#"kogge does not evaluate "$a""#));
        check("{{ (.name }}", Err("its parentheses do not match"));
    }

    #[test]
    fn plain_template_keeps_unknown_names() {
        let found = Style::Plain.render("{{ path[0] }}/{{other}}", &json!({"path[0]": "a"}));
        assert_eq!(found.unwrap(), "a/{{other}}");
    }
}
