//! The log of a container. It is computed from the pod and the time, and never stored.
//!
//! The lines have numbers. The greeting and the padding carry the container's start time. One line
//! for each full minute follows.

use std::time::Duration;

use bytes::Bytes;
use futures::{Stream, stream};
use jiff::Timestamp;
use kogge_model::object;
use serde_json::Value;

use super::sandbox::Sandbox;

/// Annotation of a pod: the size of the padding in the log of each container.
const SIZE: &str = "kogge.dev/sim-log-bytes";
const PADDING: &str = "this line pads the log to the size that the annotation \
    kogge.dev/sim-log-bytes of this pod requests\n";
/// Lines of padding in one chunk: 64 kB.
const BATCH: usize = 640;

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LogOptions {
    pub tail_lines: Option<usize>,
    pub since: Option<Timestamp>,
    pub limit_bytes: Option<usize>,
    pub timestamps: bool,
}

/// A log and a reader's position in it.
pub(crate) struct Log {
    pod: String,
    greeting: [String; 3],
    /// The number of lines of greeting and padding.
    initial: usize,
    started: Timestamp,
    finished: Option<Timestamp>,
    timestamps: bool,
    next: usize,
    remaining_bytes: usize,
}

impl Log {
    /// `status` is the status of a container that has started. Fails if the pod's annotation is
    /// invalid.
    pub fn open(
        pod: &Value,
        status: &Value,
        options: LogOptions,
        now: Timestamp,
    ) -> Result<Self, String> {
        let size = object::annotation(pod, SIZE).unwrap_or("0");
        let size: usize = size.parse().map_err(|_| {
            format!("metadata.annotations[{SIZE}]: {size:?} is not a number of bytes")
        })?;
        let time = |path: &str| object::text(&status["state"], path).parse::<Timestamp>().ok();
        let started = time("/running/startedAt").or(time("/terminated/startedAt")).unwrap_or(now);
        let greeting = greeting(pod, status, started);
        let mut log = Self {
            pod: object::name(pod).to_owned(),
            initial: greeting.len() + size / PADDING.len(),
            greeting,
            started,
            finished: time("/terminated/finishedAt"),
            timestamps: options.timestamps,
            next: 0,
            remaining_bytes: options.limit_bytes.unwrap_or(usize::MAX),
        };
        let by_tail = options.tail_lines.map_or(0, |it| log.lines_at(now).saturating_sub(it));
        let since = options.since.filter(|it| started < *it);
        log.next = by_tail.max(since.map_or(0, |it| log.lines_at(it - Duration::from_nanos(1))));
        Ok(log)
    }

    /// Streams the lines that exist. With a sandbox, it continues until that ends.
    pub fn stream(
        self,
        follow: Option<Sandbox>,
        now: fn() -> Timestamp,
    ) -> impl Stream<Item = Bytes> + Send {
        stream::unfold((self, follow), move |(mut log, follow)| async move {
            // A large log is always ready, and would keep the thread to itself.
            tokio::task::consume_budget().await;
            while log.remaining_bytes > 0 {
                if let Some(chunk) = log.read(now()) {
                    return Some((chunk, (log, follow)));
                }
                let sandbox = follow.as_ref().filter(|_| log.finished.is_none())?;
                let wait = log.time_of(log.next).duration_since(now());
                let wait = Duration::try_from(wait).unwrap_or_default();
                tokio::time::timeout(wait, sandbox.ended()).await.err()?;
            }
            None
        })
    }

    /// Returns the next lines, if the container has written them by `now`.
    fn read(&mut self, now: Timestamp) -> Option<Bytes> {
        if self.lines_at(now) <= self.next {
            return None;
        }
        let (mut line, count) = match (self.greeting.get(self.next), self.minute_of(self.next)) {
            (Some(line), _) => (line.clone(), 1),
            (None, 0) => (PADDING.to_owned(), BATCH.min(self.initial - self.next)),
            (None, minute) => (format!("{} has run for {minute} min\n", self.pod), 1),
        };
        if self.timestamps {
            line = format!("{:.9} {line}", self.time_of(self.next));
        }
        let mut chunk = Bytes::from(line.repeat(count));
        chunk.truncate(self.remaining_bytes);
        self.remaining_bytes -= chunk.len();
        self.next += count;
        Some(chunk)
    }

    fn lines_at(&self, time: Timestamp) -> usize {
        let age = self.finished.map_or(time, |it| it.min(time)).duration_since(self.started);
        self.initial + usize::try_from(age.as_mins()).unwrap_or(0)
    }

    fn minute_of(&self, line: usize) -> u64 {
        (line + 1).saturating_sub(self.initial) as u64
    }

    fn time_of(&self, line: usize) -> Timestamp {
        let age = Duration::from_mins(self.minute_of(line));
        self.started.checked_add(age).unwrap_or(Timestamp::MAX)
    }
}

fn greeting(pod: &Value, status: &Value, started: Timestamp) -> [String; 3] {
    let namespace = object::namespace(pod);
    let name = object::name(pod);
    let node = object::text(pod, "/spec/nodeName");
    let container = object::text(status, "/name");
    let image = object::text(status, "/image");
    [
        format!("pod {namespace}/{name} started on node {node} at {started}\n"),
        format!("container {container} simulates image {image}\n"),
        format!("listening on {}\n", object::text(pod, "/status/podIP")),
    ]
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn at(time: &str) -> Timestamp {
        format!("2026-01-01T00:{time}Z").parse().unwrap()
    }

    /// Reads a log three and a half minutes after its start.
    fn read(state: &Value, options: LogOptions) -> String {
        let pod = json!({"metadata": {"name": "p"}});
        let now = at("03:30");
        let mut log = Log::open(&pod, &json!({"state": state}), options, now).unwrap();
        String::from_utf8(std::iter::from_fn(|| log.read(now)).flatten().collect()).unwrap()
    }

    #[test]
    fn a_container_writes_a_line_a_minute_until_it_ends() {
        let last = LogOptions { tail_lines: Some(1), timestamps: true, ..LogOptions::default() };
        let running = json!({"running": {"startedAt": at("00:00")}});
        assert_eq!(read(&running, last), "2026-01-01T00:03:00.000000000Z p has run for 3 min\n");
        let ended = json!({"terminated": {"startedAt": at("00:00"), "finishedAt": at("01:59")}});
        assert_eq!(read(&ended, last), "2026-01-01T00:01:00.000000000Z p has run for 1 min\n");
    }

    #[test]
    fn since_includes_the_lines_of_that_instant() {
        let running = json!({"running": {"startedAt": at("00:00")}});
        for (since, lines) in [("00:00", 6), ("00:01", 3), ("02:00", 2), ("02:01", 1), ("09:00", 0)]
        {
            let options = LogOptions { since: Some(at(since)), ..LogOptions::default() };
            assert_eq!(read(&running, options).lines().count(), lines, "{since}");
        }
    }
}
