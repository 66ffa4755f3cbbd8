//! The arguments with which kubectl selects objects and an output.

/// Objects and their output, such as `deploy web -n shop -o name`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Query {
    pub targets: Vec<Target>,
    pub context: Option<String>,
    /// `None` stands for the namespace of the context, and an empty one for all.
    pub namespace: Option<String>,
    pub labels: String,
    pub fields: String,
    pub ignores_missing: bool,
    pub output: Output,
    pub shows_labels: bool,
    /// The options `--all` and `--wait=false`, for writes.
    pub means_all: bool,
    pub skips_wait: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Target {
    pub kind: String,
    /// `None` stands for all objects of the kind.
    pub name: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum Output {
    #[default]
    Table,
    WideTable,
    Name,
    Json,
    Yaml,
    Template(String),
}

impl Query {
    /// Parses a whole line of kubectl. `None` if it is no `get`, or has an argument that only
    /// kubectl knows.
    pub fn of_get(words: &[&str]) -> Option<Self> {
        let (mut query, plain) = Self::flags(words).ok()?;
        query.targets = targets(plain.strip_prefix(&["get"])?).ok()?;
        Some(query)
    }

    /// Parses the arguments behind a verb. They may include the verb `get`, so that one constant
    /// serves a read and a wait.
    pub fn parse(words: &[&str]) -> Result<Self, String> {
        let (mut query, plain) = Self::flags(words)?;
        query.targets = targets(plain.strip_prefix(&["get"]).unwrap_or(&plain))?;
        Ok(query)
    }

    /// Whether kubectl would print one object, and no list.
    pub fn is_single(&self) -> bool {
        matches!(self.targets[..], [Target { name: Some(_), .. }])
    }

    /// Also returns the words that are no flags.
    fn flags<'a>(words: &[&'a str]) -> Result<(Self, Vec<&'a str>), String> {
        let mut query = Self::default();
        let mut plain = Vec::new();
        let mut words = words.iter().copied();
        while let Some(word) = words.next() {
            let (flag, attached) = split_flag(word);
            let mut value = || {
                let value = attached.or_else(|| words.next());
                value.map(str::to_owned).ok_or_else(|| format!("{flag} needs a value"))
            };
            match (flag, attached) {
                ("-n" | "--namespace", _) => query.namespace = Some(value()?),
                ("-l" | "--selector", _) => query.labels = value()?,
                ("--field-selector", _) => query.fields = value()?,
                ("--context", _) => query.context = Some(value()?),
                ("-o" | "--output", _) => query.output = output(&value()?)?,
                ("-A" | "--all-namespaces", None) => query.namespace = Some(String::new()),
                ("--ignore-not-found", None) => query.ignores_missing = true,
                ("--show-labels", None) => query.shows_labels = true,
                ("--all", None) => query.means_all = true,
                ("--wait", Some("false")) => query.skips_wait = true,
                _ if word.starts_with('-') => return Err(format!("only kubectl knows {word}")),
                _ => plain.push(word),
            }
        }
        Ok((query, plain))
    }
}

/// Splits `--flag=value`, `-f=value` and `-fvalue`.
fn split_flag(word: &str) -> (&str, Option<&str>) {
    if word.starts_with("--") {
        return word.split_once('=').map_or((word, None), |(flag, value)| (flag, Some(value)));
    }
    match word.split_at_checked(2) {
        Some((flag, value)) if flag.starts_with('-') && !value.is_empty() => {
            (flag, Some(value.strip_prefix('=').unwrap_or(value)))
        }
        _ => (word, None),
    }
}

fn output(format: &str) -> Result<Output, String> {
    if let Some(template) = format.strip_prefix("jsonpath=") {
        return Ok(Output::Template(template.to_owned()));
    }
    match format {
        "wide" => Ok(Output::WideTable),
        "name" => Ok(Output::Name),
        "json" => Ok(Output::Json),
        "yaml" => Ok(Output::Yaml),
        _ => Err(format!("only kubectl knows the output {format}")),
    }
}

/// Reads `KIND/NAME...` or `KIND[,KIND] [NAME...]`.
fn targets(plain: &[&str]) -> Result<Vec<Target>, String> {
    let target = |kind: &str, name: Option<&str>| {
        if kind == "all" {
            return Err("only kubectl knows the category all".to_owned());
        }
        Ok(Target { kind: kind.to_owned(), name: name.map(str::to_owned) })
    };
    let (kinds, names) = plain.split_first().ok_or("no kind is named")?;
    if kinds.contains('/') {
        let pair = |word: &&str| {
            let (kind, name) = word.split_once('/').ok_or(format!("{word} is not KIND/NAME"))?;
            target(kind, Some(name))
        };
        return plain.iter().map(pair).collect();
    }
    let mut all = Vec::new();
    for kind in kinds.split(',') {
        if names.is_empty() {
            all.push(target(kind, None)?);
        }
        for name in names {
            all.push(target(kind, Some(name))?);
        }
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::programs::Words as _;

    fn parse(line: &str) -> Option<Query> {
        Query::of_get(&line.words())
    }

    #[test]
    fn spellings_of_one_query_are_equal() {
        let query = parse("get deploy web -n shop -o jsonpath={.a}=b").unwrap();
        assert_eq!(query.namespace.as_deref(), Some("shop"));
        assert_eq!(query.output, Output::Template("{.a}=b".to_owned()));
        assert!(query.is_single());
        for line in [
            "-n shop get deploy/web -ojsonpath={.a}=b",
            "get deploy/web --namespace=shop -o=jsonpath={.a}=b",
        ] {
            assert_eq!(parse(line).as_ref(), Some(&query), "{line}");
        }
    }

    #[test]
    fn each_kind_has_each_name() {
        let targets = parse("get cm,secret a b").unwrap().targets;
        let pairs = targets.iter().map(|it| format!("{}/{}", it.kind, it.name.as_ref().unwrap()));
        assert_eq!(pairs.collect::<Vec<_>>(), ["cm/a", "cm/b", "secret/a", "secret/b"]);
    }

    #[test]
    fn no_argument_is_ignored() {
        for line in ["logs web", "get pods --as=ada", "get pods -o custom-columns=A:.a", "get all"]
        {
            assert_eq!(parse(line), None, "{line}");
        }
    }
}
