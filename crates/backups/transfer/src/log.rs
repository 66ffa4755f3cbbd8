//! The log of a backup or a restore, in the format that `velero backup logs` prints.
//!
//! Velero writes several lines for each object. This log has one for each resource and each fault.

use std::fmt::Display;

use jiff::Timestamp;
use kogge_backup::Results;
use kogge_model::well_known;
use serde_json::Value;

pub struct Log {
    /// The last field of each line, such as `backup=kogge-system/daily`.
    subject: String,
    now: fn() -> Timestamp,
    text: String,
}

impl Log {
    pub fn new(kind: &str, name: &str, now: fn() -> Timestamp) -> Self {
        let subject = format!("{kind}={}/{name}", well_known::SYSTEM_NAMESPACE);
        Self { subject, now, text: String::new() }
    }

    pub fn info(&mut self, message: impl Display) {
        self.line("info", message);
    }

    pub fn results(&mut self, results: &Results) {
        results.warnings.iter().for_each(|it| self.line("warning", it));
        results.errors.iter().for_each(|it| self.line("error", it));
    }

    pub fn bytes(&self) -> &[u8] {
        self.text.as_bytes()
    }

    fn line(&mut self, level: &str, message: impl Display) {
        // JSON's quoting keeps a message on its line.
        let time = (self.now)();
        let message = Value::from(message.to_string());
        let line = format!("time=\"{time:.0}\" level={level} msg={message} {}\n", self.subject);
        self.text.push_str(&line);
    }
}
