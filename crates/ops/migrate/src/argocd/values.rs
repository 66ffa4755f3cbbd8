//! Turns a Helm parameter into values, as `helm --set` does.

use serde_json::Value;

/// The highest index of a list that Helm accepts.
const MAX_INDEX: usize = 65_536;

/// `name` is a path such as `ingress.hosts[0].name`. A backslash escapes a dot.
pub fn set(values: &mut Value, name: &str, text: &str, is_string: bool) -> Result<(), String> {
    let mut at = values;
    for segment in split(name, '.') {
        let mut parts = segment.split('[');
        if !at.is_object() {
            *at = Value::Null;
        }
        at = &mut at[parts.next().unwrap_or_default()];
        for part in parts {
            let index = part.strip_suffix(']').and_then(|it| it.parse().ok());
            let index: usize = index.filter(|it| *it <= MAX_INDEX).ok_or("it has a bad index")?;
            let mut items = if let Value::Array(items) = at.take() { items } else { Vec::new() };
            items.resize(items.len().max(index + 1), Value::Null);
            *at = items.into();
            at = &mut at[index];
        }
    }
    *at = match text.strip_prefix('{').and_then(|it| it.strip_suffix('}')) {
        Some(items) => split(items, ',').iter().map(|it| typed(it, is_string)).collect(),
        // Argo CD escapes the commas of all other values.
        None => typed(&split(text, '\0').concat(), is_string),
    };
    Ok(())
}

fn split(text: &str, separator: char) -> Vec<String> {
    let mut parts = Vec::new();
    let mut part = String::new();
    let mut chars = text.chars();
    while let Some(it) = chars.next() {
        match it {
            '\\' => part.extend(chars.next()),
            _ if it == separator => parts.push(std::mem::take(&mut part)),
            _ => part.push(it),
        }
    }
    parts.push(part);
    parts
}

fn typed(text: &str, is_string: bool) -> Value {
    match text.to_lowercase().as_str() {
        _ if is_string => text.into(),
        "true" => true.into(),
        "false" => false.into(),
        "null" => Value::Null,
        other if other.len() > 1 && other.starts_with('0') => text.into(),
        other => other.parse::<i64>().map_or_else(|_| text.into(), Value::from),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn parameters_have_the_paths_and_types_of_helm() {
        let mut values = json!({"hosts": [{"name": "a"}], "image": "plain"});
        for (name, text, is_string) in [
            ("hosts[1].name", "b,c", false),
            ("image.tag", "1.20", false),
            (r"notes.kubernetes\.io/tls", "true", true),
            ("ports", "{80,007,True}", false),
        ] {
            set(&mut values, name, text, is_string).unwrap();
        }
        let want = json!({"hosts": [{"name": "a"}, {"name": "b,c"}], "image": {"tag": "1.20"},
            "notes": {"kubernetes.io/tls": "true"}, "ports": [80, "007", true]});
        assert_eq!(values, want);
        assert!(set(&mut values, "hosts[99999999]", "a", false).is_err());
    }
}
