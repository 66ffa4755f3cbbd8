//! The fields of an Event that the archive keeps, and their bytes in a file.

use jiff::Timestamp;
use kogge_model::text::cut_bytes;
use ring::digest::{Context, SHA256};
use serde_json::Value;

/// Longer messages are cut. Kubernetes limits those of `events.k8s.io` to 1 KiB.
const MAX_MESSAGE: usize = 4 << 10;

/// The limit of all other texts. It is above that of a name.
const MAX_TEXT: usize = 512;

const NUMBERS: usize = 5;
const TEXTS: usize = 8;

/// One state of an Event. A search borrows the texts from the bytes of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event<Text = String> {
    /// The id is the same for all repeats. An Event that gets another reason or message gets another id.
    pub id: u64,
    /// The resourceVersion, or 0 if that is no number.
    pub version: u64,
    /// Seconds since 1970, as `last`.
    pub first: i64,
    pub last: i64,
    pub count: u64,
    pub namespace: Text,
    /// The object's API version, kind and name.
    pub api_version: Text,
    pub kind: Text,
    pub name: Text,
    /// `Normal` or `Warning`.
    pub severity: Text,
    pub reason: Text,
    /// The component that reported the Event, and its host.
    pub source: Text,
    pub message: Text,
}

impl Event {
    /// Reads an Event of the core group. `None` if it has no name or no time.
    pub fn of(object: &Value) -> Option<Self> {
        let any = |pointers: &[&str]| {
            let mut texts = pointers.iter().filter_map(|it| object.pointer(it)?.as_str());
            texts.find(|it| !it.is_empty()).unwrap_or_default()
        };
        let time = |pointers: &[&str]| any(pointers).parse().ok().map(Timestamp::as_second);
        let text = |pointer: &str| cut_bytes(any(&[pointer]), MAX_TEXT);
        let name = Some(any(&["/metadata/name"])).filter(|it| !it.is_empty())?;
        let created = time(&["/firstTimestamp", "/eventTime", "/metadata/creationTimestamp"])?;
        let last = time(&["/series/lastObservedTime", "/lastTimestamp"]).unwrap_or(created);
        let count = object.pointer("/series/count").or(object.get("count"));
        let component = any(&["/source/component", "/reportingComponent"]);
        let source = match any(&["/source/host", "/reportingInstance"]) {
            "" => component.to_owned(),
            host => format!("{component}, {host}"),
        };
        let namespace = text("/metadata/namespace");
        let reason = text("/reason");
        let message = cut_bytes(any(&["/message"]), MAX_MESSAGE);
        Some(Self {
            id: digest(&[any(&["/metadata/uid"]), &namespace, name, &reason, &message]),
            version: any(&["/metadata/resourceVersion"]).parse().unwrap_or(0),
            first: created.min(last),
            last,
            count: count.and_then(Value::as_u64).unwrap_or(1).max(1),
            namespace,
            api_version: text("/involvedObject/apiVersion"),
            kind: text("/involvedObject/kind"),
            name: text("/involvedObject/name"),
            severity: text("/type"),
            reason,
            source: cut_bytes(&source, MAX_TEXT),
            message,
        })
    }
}

impl<Text: AsRef<str>> Event<Text> {
    /// Orders the states of one Event, and the Events of one second.
    pub(crate) fn rank(&self) -> (i64, u64, u64) {
        (self.last, self.version, self.count)
    }

    fn texts(&self) -> [&str; TEXTS] {
        let Self { namespace, api_version, kind, name, severity, reason, source, message, .. } =
            self;
        [namespace, api_version, kind, name, severity, reason, source, message].map(AsRef::as_ref)
    }

    /// The bytes that [`Event::encode`] adds.
    pub(crate) fn size(&self) -> usize {
        8 * NUMBERS + self.texts().iter().map(|it| 2 + it.len()).sum::<usize>()
    }

    /// Appends the numbers, and then each text after its length.
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        let first = self.first.cast_unsigned();
        let last = self.last.cast_unsigned();
        for number in [self.id, self.version, first, last, self.count] {
            out.extend(number.to_le_bytes());
        }
        for text in self.texts() {
            let length = u16::try_from(text.len()).expect("`of` cuts all texts");
            out.extend(length.to_le_bytes());
            out.extend(text.as_bytes());
        }
    }
}

impl<'a> Event<&'a str> {
    /// Takes the next Event off `bytes`. `None` at their end.
    pub(crate) fn decode(bytes: &mut &'a [u8]) -> Option<Self> {
        Some(Self {
            id: u64::from_le_bytes(take(bytes)?),
            version: u64::from_le_bytes(take(bytes)?),
            first: i64::from_le_bytes(take(bytes)?),
            last: i64::from_le_bytes(take(bytes)?),
            count: u64::from_le_bytes(take(bytes)?),
            namespace: take_text(bytes)?,
            api_version: take_text(bytes)?,
            kind: take_text(bytes)?,
            name: take_text(bytes)?,
            severity: take_text(bytes)?,
            reason: take_text(bytes)?,
            source: take_text(bytes)?,
            message: take_text(bytes)?,
        })
    }
}

pub(crate) fn take<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    let (head, rest) = bytes.split_first_chunk()?;
    *bytes = rest;
    Some(*head)
}

fn take_text<'a>(bytes: &mut &'a [u8]) -> Option<&'a str> {
    let length = usize::from(u16::from_le_bytes(take(bytes)?));
    std::str::from_utf8(bytes.split_off(..length)?).ok()
}

/// The hash is cryptographic, so that no user can replace the Event of another namespace.
fn digest(parts: &[&str]) -> u64 {
    let mut context = Context::new(&SHA256);
    for part in parts {
        context.update(&(part.len() as u64).to_le_bytes());
        context.update(part.as_bytes());
    }
    u64::from_le_bytes(*context.finish().as_ref().first_chunk().expect("SHA-256 has 32 bytes"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn series_of_the_newer_api_give_count_and_last_time() {
        let event = Event::of(&json!({
            "metadata": {"name": "a"}, "firstTimestamp": null, "lastTimestamp": null,
            "eventTime": "1970-01-01T00:00:10.500000Z", "source": {},
            "series": {"count": 7, "lastObservedTime": "1970-01-01T00:01:00.000000Z"},
            "reportingComponent": "default-scheduler", "reportingInstance": "cp-1",
        }));
        let event = event.unwrap();
        assert_eq!((event.first, event.last, event.count), (10, 60, 7));
        assert_eq!(event.source, "default-scheduler, cp-1");
    }

    #[test]
    fn long_messages_are_cut_between_characters() {
        let metadata = json!({"name": "a", "creationTimestamp": "2026-01-01T00:00:00Z"});
        let event = Event::of(&json!({"metadata": metadata, "message": "€".repeat(100_000)}));
        let event = event.unwrap();
        assert!(event.message.len() <= MAX_MESSAGE + 3 && event.message.ends_with("€..."));
        let mut bytes = Vec::new();
        event.encode(&mut bytes);
        assert_eq!(bytes.len(), event.size());
        assert_eq!(Event::decode(&mut &bytes[..]).unwrap().texts(), event.texts());
    }

    #[test]
    fn objects_without_a_name_or_a_time_are_no_events() {
        for object in [json!(null), json!({"metadata": {"name": "a"}}), json!({"metadata": 1})] {
            assert_eq!(Event::of(&object), None);
        }
    }
}
