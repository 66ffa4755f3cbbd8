//! The paths of jq that are made of fields, `[]`, `[0]`, `?`, pipes and `select(.a == "x")`.

use kogge_sync::pointer::join;
use serde_json::Value;

#[derive(Debug)]
pub(super) struct Expression(Vec<Filter>);

#[derive(Debug)]
enum Filter {
    Field(String),
    Index(usize),
    Each,
    Select { path: Vec<Filter>, value: Value, is_equal: bool },
}

impl Expression {
    /// `None` for any other expression.
    pub fn parse(text: &str) -> Option<Self> {
        let mut input = Input(text);
        let mut filters = Vec::new();
        loop {
            input.skip_space();
            if input.eat("select(") {
                filters.push(input.select()?);
            } else if !input.0.starts_with('.') {
                return None;
            }
            filters.extend(input.path()?);
            input.skip_space();
            if !input.eat("|") {
                return input.0.is_empty().then_some(Self(filters));
            }
        }
    }

    /// The pointers that the expression selects. As in jq, a field that is missing counts too.
    pub fn pointers(&self, object: &Value) -> Vec<String> {
        evaluate(&self.0, object).into_iter().map(|(pointer, _)| pointer).collect()
    }
}

fn evaluate<'a>(filters: &[Filter], start: &'a Value) -> Vec<(String, &'a Value)> {
    filters.iter().fold(vec![(String::new(), start)], |found, filter| {
        found.into_iter().flat_map(|(pointer, value)| filter.apply(pointer, value)).collect()
    })
}

impl Filter {
    fn apply<'a>(&self, pointer: String, value: &'a Value) -> Vec<(String, &'a Value)> {
        let item = |at: usize| (join(&pointer, &at.to_string()), &value[at]);
        match (self, value) {
            (Self::Field(name), _) => vec![(join(&pointer, name), &value[name])],
            (Self::Index(at), _) => vec![item(*at)],
            (Self::Each, Value::Array(items)) => (0..items.len()).map(item).collect(),
            (Self::Each, Value::Object(fields)) => {
                fields.iter().map(|(name, inner)| (join(&pointer, name), inner)).collect()
            }
            (Self::Each, _) => Vec::new(),
            (Self::Select { path, value: wanted, is_equal }, _) => {
                let fits = evaluate(path, value).iter().any(|(_, it)| (*it == wanted) == *is_equal);
                Vec::from_iter(fits.then_some((pointer, value)))
            }
        }
    }
}

/// The text that is not read yet.
struct Input<'a>(&'a str);

impl<'a> Input<'a> {
    fn eat(&mut self, start: &str) -> bool {
        self.0.strip_prefix(start).map(|rest| self.0 = rest).is_some()
    }

    fn skip_space(&mut self) {
        self.0 = self.0.trim_start();
    }

    fn word(&mut self) -> &'a str {
        let end = self.0.find(|it: char| !it.is_ascii_alphanumeric() && it != '_');
        let (word, rest) = self.0.split_at(end.unwrap_or(self.0.len()));
        self.0 = rest;
        word
    }

    fn string(&mut self) -> Option<String> {
        let mut values = serde_json::Deserializer::from_str(self.0).into_iter::<String>();
        let text = values.next()?.ok()?;
        self.0 = &self.0[values.byte_offset()..];
        Some(text)
    }

    fn path(&mut self) -> Option<Vec<Filter>> {
        let mut filters = Vec::new();
        loop {
            if self.eat("[") {
                filters.push(self.bracket()?);
            } else if self.0.starts_with("..") {
                return None;
            } else if self.eat(".") {
                let name =
                    if self.0.starts_with('"') { self.string()? } else { self.word().into() };
                filters.extend((!name.is_empty()).then_some(Filter::Field(name)));
            } else if !self.eat("?") {
                return Some(filters);
            }
        }
    }

    /// Reads the text after `[`.
    fn bracket(&mut self) -> Option<Filter> {
        let filter = match self.0.chars().next()? {
            ']' => Filter::Each,
            '"' => Filter::Field(self.string()?),
            _ => Filter::Index(self.word().parse().ok()?),
        };
        self.eat("]").then_some(filter)
    }

    /// Reads the text after `select(`.
    fn select(&mut self) -> Option<Filter> {
        self.skip_space();
        let path = self.0.starts_with('.').then(|| self.path())??;
        self.skip_space();
        let is_equal = self.eat("==");
        if !is_equal && !self.eat("!=") {
            return None;
        }
        self.skip_space();
        let value = if self.0.starts_with('"') {
            self.string()?.into()
        } else {
            self.word().parse().ok()?
        };
        self.skip_space();
        self.eat(")").then_some(Filter::Select { path, value, is_equal })
    }
}
