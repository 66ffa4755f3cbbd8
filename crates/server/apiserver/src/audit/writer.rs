//! Writes the log in a thread of its own, so that no request waits for the disk.
//!
//! The thread reads from a bounded queue. If the queue is full, events are lost. Their number is
//! reported in the audit log and in the program's log. If the disk refuses an event, the thread
//! retries it before it writes others.

use std::{
    io::{self, Write as _},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering::Relaxed},
        mpsc::{self, Receiver, SyncSender},
    },
    thread,
    time::Duration,
};

use kogge_model::locks;
use tokio::time::Instant;

use super::file::LogFile;

/// The limits of the queue: events and bytes.
const MAX_QUEUED: usize = 16_384;
const MAX_QUEUED_BYTES: usize = 64 << 20;
/// The delay before a write is repeated.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// The interval of reports about the same error.
const REPORT_INTERVAL: Duration = Duration::from_mins(1);

/// The destination of the log.
pub(super) enum Output {
    File(LogFile),
    Standard,
    #[cfg(test)]
    Test(Test),
}

#[cfg(test)]
type Test = Box<dyn FnMut(&[u8]) -> io::Result<()> + Send>;

impl Output {
    fn write(&mut self, line: &[u8]) -> io::Result<()> {
        match self {
            Self::File(file) => file.write(line),
            Self::Standard => {
                let mut out = io::stdout().lock();
                out.write_all(line).and_then(|()| out.flush())
            }
            #[cfg(test)]
            Self::Test(write) => write(line),
        }
    }
}

/// Creates the line that reports the number of lost events.
pub(super) type LostLine = Box<dyn Fn(u64) -> String + Send>;

#[derive(Default)]
struct Shared {
    waiting_bytes: AtomicUsize,
    /// The lost events that the log does not report yet.
    lost: AtomicU64,
    all_lost: AtomicU64,
    failed_writes: AtomicU64,
    closing: AtomicBool,
}

pub(super) struct Writer {
    /// `None` after `close`.
    send: Mutex<Option<SyncSender<String>>>,
    shared: Arc<Shared>,
    /// Closed when the thread ends.
    ended: Mutex<Receiver<()>>,
}

impl Writer {
    pub fn start(output: Output, lost_line: LostLine) -> io::Result<Self> {
        let (send, receive) = mpsc::sync_channel(MAX_QUEUED);
        let (ending, ended) = mpsc::channel();
        let shared = Arc::new(Shared::default());
        let mut thread = Thread { output, lost_line, shared: shared.clone(), reported: None };
        thread::Builder::new().name("audit".to_owned()).spawn(move || {
            thread.run(&receive);
            drop(ending);
        })?;
        Ok(Self { send: Mutex::new(Some(send)), shared, ended: Mutex::new(ended) })
    }

    /// Queues a line. Never blocks.
    pub fn write(&self, line: String) {
        let bytes = line.len();
        let before = self.shared.waiting_bytes.fetch_add(bytes, Relaxed);
        // An empty queue accepts a line of any size.
        let has_space = before == 0 || before + bytes <= MAX_QUEUED_BYTES;
        let send = locks::lock(&self.send);
        if !has_space || send.as_ref().is_none_or(|it| it.try_send(line).is_err()) {
            self.shared.waiting_bytes.fetch_sub(bytes, Relaxed);
            self.shared.all_lost.fetch_add(1, Relaxed);
            if self.shared.lost.fetch_add(1, Relaxed) == 0 {
                tracing::error!(
                    "audit events are being lost: the disk is too slow for the audit log"
                );
            }
        }
    }

    pub fn faults(&self) -> (u64, u64) {
        (self.shared.all_lost.load(Relaxed), self.shared.failed_writes.load(Relaxed))
    }

    /// Waits until all lines are written, at most for `timeout`.
    pub fn close(&self, timeout: Duration) {
        self.shared.closing.store(true, Relaxed);
        locks::lock(&self.send).take();
        let ended = locks::lock(&self.ended);
        if ended.recv_timeout(timeout) == Err(mpsc::RecvTimeoutError::Timeout) {
            tracing::error!("could not finish the audit log in time");
        }
    }
}

struct Thread {
    output: Output,
    lost_line: LostLine,
    shared: Arc<Shared>,
    /// The time of the last error report. `None` if the last write succeeded.
    reported: Option<Instant>,
}

impl Thread {
    fn run(&mut self, receive: &Receiver<String>) {
        while let Ok(line) = receive.recv() {
            self.write(&line);
            self.shared.waiting_bytes.fetch_sub(line.len(), Relaxed);
            self.report_lost();
        }
        self.report_lost();
    }

    fn report_lost(&mut self) {
        let lost = self.shared.lost.swap(0, Relaxed);
        if lost > 0 {
            tracing::error!(lost, "audit events were lost");
            let line = (self.lost_line)(lost);
            self.write(&line);
        }
    }

    /// Retries until the line is written. Tries only once when the program ends.
    fn write(&mut self, line: &str) {
        loop {
            match self.output.write(line.as_bytes()) {
                Ok(()) => {
                    if self.reported.take().is_some() {
                        tracing::info!("writing the audit log works again");
                    }
                    return;
                }
                Err(error) => self.report(&error),
            }
            if self.shared.closing.load(Relaxed) {
                tracing::error!("lost an audit event because the program stops");
                return;
            }
            thread::sleep(RETRY_DELAY);
        }
    }

    fn report(&mut self, error: &io::Error) {
        self.shared.failed_writes.fetch_add(1, Relaxed);
        if self.reported.is_none_or(|it| it.elapsed() >= REPORT_INTERVAL) {
            tracing::error!(%error, "could not write the audit log; retrying");
            self.reported = Some(Instant::now());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    type Lines = Arc<Mutex<Vec<String>>>;

    fn writer(mut gate: impl FnMut() -> io::Result<()> + Send + 'static) -> (Writer, Lines) {
        let lines = Lines::default();
        let output = Output::Test(Box::new({
            let lines = lines.clone();
            move |line| {
                gate()?;
                lines.lock().unwrap().push(String::from_utf8(line.to_vec()).unwrap());
                Ok(())
            }
        }));
        (Writer::start(output, Box::new(|lost| format!("lost {lost}"))).unwrap(), lines)
    }

    #[test]
    fn lost_events_are_counted_in_the_log() {
        let (open, gate) = mpsc::channel::<()>();
        let (writer, lines) = writer(move || {
            // Blocks until the test drops `open`.
            let _ = gate.recv();
            Ok(())
        });
        let started = Instant::now();
        for number in 0..MAX_QUEUED + 100 {
            writer.write(number.to_string());
        }
        assert!(started.elapsed() < Duration::from_secs(10), "nobody waits for the disk");
        drop(open);
        writer.close(Duration::from_mins(1));
        let lines = lines.lock().unwrap();
        let lost: Vec<usize> =
            lines.iter().filter_map(|it| it.strip_prefix("lost ")?.parse().ok()).collect();
        // The thread may have removed one line from the queue already.
        assert!(matches!(lost[..], [99 | 100]), "{lost:?}");
        assert_eq!(lines.len() - 1 + lost[0], MAX_QUEUED + 100);
    }

    #[test]
    fn refused_event_is_written_later() {
        let mut refusals = 1;
        let (writer, lines) = writer(move || {
            if refusals == 0 {
                return Ok(());
            }
            refusals -= 1;
            Err(io::ErrorKind::StorageFull.into())
        });
        writer.write("one".into());
        writer.write("two".into());
        while lines.lock().unwrap().len() < 2 {
            thread::yield_now();
        }
        writer.close(Duration::from_mins(1));
        assert_eq!(*lines.lock().unwrap(), ["one", "two"]);
    }
}
