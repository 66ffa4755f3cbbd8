//! The parameters of a search, and its result. Pure.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::event::Event;

pub const DEFAULT_LIMIT: usize = 500;
pub const MAX_LIMIT: usize = 5000;

/// Selects Events. An empty field selects all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Query {
    /// Each word must occur in the reason, the object or the message, in any case.
    pub text: String,
    pub clusters: Vec<String>,
    pub namespace: String,
    pub kind: String,
    /// The object's name on its cluster, or on the fleet: `NAME.CLUSTER`.
    pub name: String,
    pub reasons: Vec<String>,
    pub types: Vec<String>,
    /// The time from an Event's first to its last occurrence must overlap `since..=until`.
    pub since: Option<Timestamp>,
    pub until: Option<Timestamp>,
    pub limit: Option<usize>,
}

/// The result of a search.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Found {
    /// The newest matches, the oldest of them first.
    pub items: Vec<Item>,
    /// Whether older matches exceed the limit.
    pub truncated: bool,
    /// Other reasons why matches may be missing.
    pub warnings: Vec<String>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Item {
    pub cluster: String,
    pub namespace: String,
    /// This field, `kind` and `name` identify the Event's object on its cluster.
    pub api_version: String,
    pub kind: String,
    pub name: String,
    #[serde(rename = "type")]
    pub severity: String,
    pub reason: String,
    pub message: String,
    pub source: String,
    pub count: u64,
    pub first_timestamp: Timestamp,
    pub last_timestamp: Timestamp,
}

impl Found {
    /// Adds the result of another archive for the same query. Both may have states of one Event.
    pub fn merge(&mut self, other: Self, query: &Query) {
        let own: BTreeMap<_, _> =
            self.items.iter().enumerate().map(|(at, it)| (it.identity(), at)).collect();
        let places: Vec<_> =
            other.items.iter().map(|it| own.get(&it.identity()).copied()).collect();
        for (item, place) in other.items.into_iter().zip(places) {
            match place.map(|it| &mut self.items[it]) {
                Some(known) if item.rank() <= known.rank() => {}
                Some(known) => *known = item,
                None => self.items.push(item),
            }
        }
        self.items.sort_by_key(|it| it.last_timestamp);
        let excess = self.items.len().saturating_sub(query.limit.unwrap_or(DEFAULT_LIMIT));
        self.items.drain(..excess);
        self.truncated |= other.truncated || excess > 0;
        self.warnings.extend(other.warnings);
    }
}

impl Item {
    fn identity(&self) -> ([&str; 6], Timestamp) {
        let Self { cluster, namespace, kind, name, reason, message, .. } = self;
        (
            [cluster, namespace, kind, name, reason, message].map(String::as_str),
            self.first_timestamp,
        )
    }

    fn rank(&self) -> (Timestamp, u64) {
        (self.last_timestamp, self.count)
    }

    pub(crate) fn of(cluster: &str, event: &Event<&str>) -> Self {
        let time = |seconds| Timestamp::from_second(seconds).unwrap_or_default();
        Self {
            cluster: cluster.to_owned(),
            namespace: event.namespace.to_owned(),
            api_version: event.api_version.to_owned(),
            kind: event.kind.to_owned(),
            name: event.name.to_owned(),
            severity: event.severity.to_owned(),
            reason: event.reason.to_owned(),
            message: event.message.to_owned(),
            source: event.source.to_owned(),
            count: event.count,
            first_timestamp: time(event.first),
            last_timestamp: time(event.last),
        }
    }
}

impl Query {
    /// Parses the query of a URL.
    ///
    /// # Errors
    /// The name of an unknown or invalid parameter, and the reason.
    pub fn parse(url_query: &str) -> Result<Self, String> {
        let mut query = Self::default();
        for (key, value) in form_urlencoded::parse(url_query.as_bytes()) {
            query.set(&key, &value).map_err(|why| format!("parameter {key:?}: {why}"))?;
        }
        if query.since.zip(query.until).is_some_and(|(since, until)| until < since) {
            return Err("until must not be before since".to_owned());
        }
        Ok(query)
    }

    fn set(&mut self, key: &str, value: &str) -> Result<(), String> {
        let list = || value.split(',').filter(|it| !it.is_empty()).map(str::to_owned);
        let time = || value.parse().map_err(|_| "must be a time such as 2026-01-31T09:00:00Z");
        match key {
            "text" => value.clone_into(&mut self.text),
            "cluster" => self.clusters.extend(list()),
            "namespace" => value.clone_into(&mut self.namespace),
            "kind" => value.clone_into(&mut self.kind),
            "name" => value.clone_into(&mut self.name),
            "reason" => self.reasons.extend(list()),
            "type" => self.types.extend(list()),
            "since" => self.since = Some(time()?),
            "until" => self.until = Some(time()?),
            "limit" => {
                let limit = value.parse().ok().filter(|it| (1..=MAX_LIMIT).contains(it));
                self.limit = Some(limit.ok_or(format!("must be from 1 to {MAX_LIMIT}"))?);
            }
            _ => {
                return Err("is unknown; use text, cluster, namespace, kind, name, reason, type, \
                            since, until or limit"
                    .to_owned());
            }
        }
        Ok(())
    }

    /// Returns the path and the query of the request to the hub.
    pub fn to_url(&self) -> String {
        let time = |moment: Option<Timestamp>| moment.map(|it| it.to_string()).unwrap_or_default();
        let parameters = [
            ("text", self.text.clone()),
            ("cluster", self.clusters.join(",")),
            ("namespace", self.namespace.clone()),
            ("kind", self.kind.clone()),
            ("name", self.name.clone()),
            ("reason", self.reasons.join(",")),
            ("type", self.types.join(",")),
            ("since", time(self.since)),
            ("until", time(self.until)),
            ("limit", self.limit.map(|it| it.to_string()).unwrap_or_default()),
        ];
        let mut query = form_urlencoded::Serializer::new(String::new());
        query.extend_pairs(parameters.iter().filter(|(_, value)| !value.is_empty()));
        format!("{}?{}", crate::PATH, query.finish())
    }

    pub fn has_cluster(&self, cluster: &str) -> bool {
        self.clusters.is_empty() || self.clusters.iter().any(|it| it == cluster)
    }

    /// Compares all fields but the times and the text.
    pub(crate) fn selects(&self, cluster: &str, event: &Event<&str>) -> bool {
        let is_among = |all: &[String], text: &str| {
            all.is_empty() || all.iter().any(|it| it.eq_ignore_ascii_case(text))
        };
        let is_named =
            || self.name == event.name || self.name.rsplit_once('.') == Some((event.name, cluster));
        (self.namespace.is_empty() || self.namespace == event.namespace)
            && (self.kind.is_empty() || self.kind.eq_ignore_ascii_case(event.kind))
            && (self.name.is_empty() || is_named())
            && is_among(&self.reasons, event.reason)
            && is_among(&self.types, event.severity)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn merged_result_has_the_newest_state_of_the_newest_events() {
        let found = |items: &[(&str, i64)]| {
            let item = |&(name, last): &(&str, i64)| Item {
                name: name.to_owned(),
                last_timestamp: Timestamp::from_second(last).unwrap(),
                ..Item::default()
            };
            Found { items: items.iter().map(item).collect(), ..Found::default() }
        };
        let mut all = found(&[("old", 1), ("a", 2), ("b", 5)]);
        let query = Query { limit: Some(3), ..Query::default() };
        all.merge(found(&[("b", 3), ("c", 4), ("a", 6)]), &query);
        let items: Vec<_> =
            all.items.iter().map(|it| (&*it.name, it.last_timestamp.as_second())).collect();
        assert_eq!((items, all.truncated), (vec![("c", 4), ("b", 5), ("a", 6)], true));
    }

    #[test]
    fn queries_survive_the_url() {
        let query = Query {
            text: "a&namespace=b 100%+ü".into(),
            clusters: vec!["eu".into(), "us".into()],
            since: Some(Timestamp::UNIX_EPOCH),
            limit: Some(7),
            ..Query::default()
        };
        assert_eq!(Query::parse(query.to_url().split_once('?').unwrap().1), Ok(query));
    }

    #[test]
    fn errors_name_the_parameter() {
        for (query, error) in [
            ("limit=0", "parameter \"limit\": must be from 1 to 5000"),
            ("since=1h", "parameter \"since\": must be a time"),
            ("watch=true", "parameter \"watch\": is unknown"),
            ("since=2026-01-02T00:00:00Z&until=2026-01-01T00:00:00Z", "until must not be before"),
        ] {
            assert!(Query::parse(query).unwrap_err().starts_with(error), "{query}");
        }
    }
}
