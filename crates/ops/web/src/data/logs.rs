//! Follows the end of a container's log.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use http::Request;
use http_body_util::BodyExt as _;
use jiff::Timestamp;
use kogge_client::{Client, encode};
use kogge_model::{ObjectKey, Resource};
use serde_json::Value;
use tokio::{
    sync::watch::Sender,
    time::{sleep, timeout},
};

use super::{Visit, api};
use crate::{
    problem::{Problem, Result},
    text::without_escapes,
};

pub const MAX_LINES: usize = 200;
const MAX_LINE_BYTES: usize = 2000;

const IDLE: Duration = Duration::from_secs(15);
/// The pause before a log is opened again, for example after a restart of the container.
const RETRY: Duration = Duration::from_secs(5);
/// The time that a page waits for the first line.
const FIRST_WAIT: Duration = Duration::from_millis(500);

#[derive(Clone, Default)]
pub struct Log {
    pub lines: VecDeque<Arc<Line>>,
    pub problem: Option<Problem>,
    has_waited: bool,
}

#[derive(Debug, PartialEq)]
pub struct Line {
    pub time: Timestamp,
    pub text: String,
}

pub async fn read(visit: &Visit, pod: &ObjectKey, container: &str, previous: bool) -> Result<Log> {
    let pods = Resource::pods();
    let rights = visit.rights(&pod.namespace).await?;
    if !rights.allow("get", &pods, &format!("{}/log", pod.name)) {
        return Err(Problem::forbidden("your roles do not allow you to get pods/log"));
    }
    let path = format!(
        "{}/log?container={}&previous={previous}&follow=true&timestamps=true&tailLines={MAX_LINES}",
        api::path(&pods, &pod.namespace, &pod.name),
        encode(container)
    );
    let client = visit.client().clone();
    let mut log = visit.viewer.cache.subscribe(path.clone(), IDLE, |it| follow(client, path, it));
    visit.follow(&log);
    let is_ready = |it: &Log| it.has_waited || it.problem.is_some() || !it.lines.is_empty();
    let _ = timeout(FIRST_WAIT, log.wait_for(is_ready)).await;
    Ok(log.borrow().clone())
}

async fn follow(client: Client, path: String, log: Sender<Log>) {
    let wait = async {
        sleep(FIRST_WAIT).await;
        log.send_modify(|it| it.has_waited = true);
    };
    let copy_again = async {
        loop {
            let problem = copy(&client, &path, &log).await.err();
            log.send_modify(|it| it.problem = problem);
            sleep(RETRY).await;
        }
    };
    tokio::join!(wait, copy_again);
}

async fn copy(client: &Client, path: &str, log: &Sender<Log>) -> Result<()> {
    let mut body = api::open(client, Request::get(path), &Value::Null).await?.into_body();
    let mut splitter =
        Splitter { after: log.borrow().lines.back().map(|it| it.time), line: Vec::new() };
    log.send_modify(|it| it.problem = None);
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|_| Problem::unavailable("the log was cut off"))?;
        let bytes = frame.into_data().unwrap_or_default();
        log.send_modify(|it| splitter.append(&bytes, &mut it.lines));
    }
    log.send_modify(|it| splitter.append(b"\n", &mut it.lines));
    Ok(())
}

/// Splits a stream into lines.
struct Splitter {
    /// The time of the last line of an earlier stream. A new stream repeats the lines up to it.
    after: Option<Timestamp>,
    line: Vec<u8>,
}

impl Splitter {
    fn append(&mut self, bytes: &[u8], lines: &mut VecDeque<Arc<Line>>) {
        for part in bytes.split_inclusive(|it| *it == b'\n') {
            self.line.extend(part.iter().take(MAX_LINE_BYTES - self.line.len()));
            if part.ends_with(b"\n") {
                lines.extend(
                    parse(&self.line).filter(|it| self.after < Some(it.time)).map(Arc::new),
                );
                self.line.clear();
            }
        }
        lines.drain(..lines.len().saturating_sub(MAX_LINES));
    }
}

fn parse(line: &[u8]) -> Option<Line> {
    let line = String::from_utf8_lossy(line);
    let (time, text) = line.split_once(' ')?;
    let mut text = without_escapes(text.trim_end());
    if !line.ends_with('\n') {
        text.push('…');
    }
    Some(Line { time: time.parse().ok()?, text })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn split(chunks: &[&[u8]]) -> Vec<String> {
        let mut splitter = Splitter { after: Some(Timestamp::UNIX_EPOCH), line: Vec::new() };
        let mut lines = VecDeque::new();
        for chunk in chunks {
            splitter.append(chunk, &mut lines);
        }
        lines.iter().map(|it| it.text.clone()).collect()
    }

    #[test]
    fn lines_span_chunks_and_lose_their_colours() {
        let first = b"1970-01-01T00:00:00Z repeated\n1970-01-01T00:00:01Z \x1b[31mr";
        assert_eq!(split(&[first, b"ed\x1b[0m \xff\r\n"]), ["red \u{fffd}"]);
    }

    #[test]
    fn log_has_a_bounded_size() {
        let line = format!("1970-01-01T00:00:01Z {}\n", "x".repeat(5000));
        let lines = split(&[line.as_bytes(); MAX_LINES + 1]);
        assert_eq!(lines.len(), MAX_LINES);
        assert!(lines[0].len() < MAX_LINE_BYTES && lines[0].ends_with('…'));
    }
}
