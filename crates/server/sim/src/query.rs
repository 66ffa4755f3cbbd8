//! The query parameters of a request to a simulated kubelet.

use std::str::FromStr;

use http::Uri;
use kogge_apiserver::status::Failure;

pub(crate) struct Query(Vec<(String, String)>);

impl Query {
    pub fn of(uri: &Uri) -> Self {
        let query = uri.query().unwrap_or_default();
        Self(form_urlencoded::parse(query.as_bytes()).into_owned().collect())
    }

    pub fn all(&self, name: &str) -> Vec<String> {
        self.0.iter().filter(|(key, _)| *key == name).map(|(_, value)| value.clone()).collect()
    }

    /// Returns an empty text if the parameter is missing.
    pub fn text(&self, name: &str) -> &str {
        self.0.iter().find(|(key, _)| *key == name).map_or("", |(_, value)| value)
    }

    pub fn flag(&self, name: &str) -> Result<bool, Failure> {
        match self.text(name).to_ascii_lowercase().as_str() {
            "" | "0" | "false" => Ok(false),
            "1" | "true" => Ok(true),
            _ => Err(self.invalid(name, "true or false")),
        }
    }

    /// `expected` describes the valid values for the error.
    pub fn parse<T: FromStr>(&self, name: &str, expected: &str) -> Result<Option<T>, Failure> {
        let text = Some(self.text(name)).filter(|it| !it.is_empty());
        text.map(|it| it.parse().map_err(|_| self.invalid(name, expected))).transpose()
    }

    pub fn invalid(&self, name: &str, expected: &str) -> Failure {
        Failure::bad_request(format!("{name}: {:?} must be {expected}", self.text(name)))
    }
}
