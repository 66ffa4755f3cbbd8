//! Keeps each event on one line, whatever text its message and its fields contain.

use std::fmt;

use kogge_model::terminal::printable;
use tracing::field::{Field, Visit};
use tracing_subscriber::{
    field::RecordFields,
    fmt::{FormatFields, format::Writer},
};

/// Fields of earlier releases that repeat the field before them. Only JSON has them.
const FORMER_NAMES: [&str; 3] = ["key", "receiver", "why"];

/// Formats the message and the fields of a text line.
pub(super) struct TextFields;

impl<'w> FormatFields<'w> for TextFields {
    fn format_fields<R: RecordFields>(&self, mut writer: Writer<'w>, fields: R) -> fmt::Result {
        let mut words = Words::default();
        fields.record(&mut words);
        writer.write_str(&words.all.join(" "))
    }
}

#[derive(Default)]
struct Words {
    all: Vec<String>,
    last_value: String,
}

impl Words {
    fn add(&mut self, name: &str, value: String, is_quoted: bool) {
        if name == "message" {
            self.all.push(printable(&value));
        } else if !FORMER_NAMES.contains(&name) || value != self.last_value {
            let shown = if is_quoted { &format!("{value:?}") } else { &value };
            self.all.push(format!("{name}={shown}"));
        }
        self.last_value = value;
    }
}

impl Visit for Words {
    fn record_str(&mut self, field: &Field, value: &str) {
        self.add(field.name(), value.to_owned(), true);
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let value = format!("{value:?}");
        let is_word = value.bytes().all(|it| it.is_ascii_graphic() && !b"\"\\=".contains(&it));
        self.add(field.name(), value, !is_word);
    }
}
