//! Standard input and output of a simulated program, with the line editing of a terminal.

use bytes::{Buf as _, Bytes};
use tokio::sync::mpsc;

const CHUNK_BYTES: usize = 32 << 10;
/// Chunks that wait in each direction.
const QUEUE: usize = 4;
/// The longest line of a Linux terminal.
const LINE_BYTES: usize = 4096;

const CTRL_C: u8 = 0x03;
const CTRL_D: u8 = 0x04;
const BACKSPACE: u8 = 0x08;
const CTRL_U: u8 = 0x15;
const ESCAPE: u8 = 0x1b;
const DELETE: u8 = 0x7f;

/// A stream to the client. The numbers are those of Kubernetes' WebSocket protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Channel {
    Stdout = 1,
    Stderr = 2,
    /// Carries the result of the program.
    Status = 3,
}

/// The client's ends of a [`Stdio`].
pub(crate) struct Pipes {
    /// `None` once the input has ended.
    pub input: Option<mpsc::Sender<Bytes>>,
    pub output: mpsc::Receiver<(Channel, Bytes)>,
}

pub(crate) struct Stdio {
    input: mpsc::Receiver<Bytes>,
    unread: Bytes,
    output: mpsc::Sender<(Channel, Bytes)>,
    pub(super) is_terminal: bool,
    /// The last read ended with Ctrl-C.
    pub(super) is_interrupted: bool,
}

impl Stdio {
    pub fn new(has_input: bool, is_terminal: bool) -> (Self, Pipes) {
        let (sender, input) = mpsc::channel(QUEUE);
        let (output, receiver) = mpsc::channel(QUEUE);
        let stdio =
            Self { input, unread: Bytes::new(), output, is_terminal, is_interrupted: false };
        (stdio, Pipes { input: has_input.then_some(sender), output: receiver })
    }

    pub async fn write(&self, data: impl Into<Bytes>) {
        self.send(Channel::Stdout, data.into()).await;
    }

    pub async fn send(&self, mut channel: Channel, mut data: Bytes) {
        while !data.is_empty() {
            let mut chunk = data.split_to(data.len().min(CHUNK_BYTES));
            if self.is_terminal && channel != Channel::Status {
                channel = Channel::Stdout;
                let lines: Vec<&[u8]> = chunk.split(|it| *it == b'\n').collect();
                chunk = lines.join(b"\r\n".as_slice()).into();
            }
            // A session drops its program when the client is gone.
            let _ = self.output.send((channel, chunk)).await;
        }
    }

    /// Returns the next input. `None` at its end, and after Ctrl-C or Ctrl-D on a terminal.
    pub(super) async fn read(&mut self) -> Option<Bytes> {
        if self.is_terminal {
            return self.edit_line().await.map(Bytes::from);
        }
        if self.unread.is_empty() {
            return self.input.recv().await;
        }
        Some(std::mem::take(&mut self.unread))
    }

    /// Like [`Stdio::read`], but returns one line. Fails if that is too long.
    pub(super) async fn read_line(&mut self) -> Result<Option<Vec<u8>>, String> {
        if self.is_terminal {
            return Ok(self.edit_line().await);
        }
        let mut line = Vec::new();
        while line.last() != Some(&b'\n')
            && let Some(byte) = self.byte().await
        {
            line.push(byte);
            if line.len() > LINE_BYTES {
                return Err(format!("a line is longer than {LINE_BYTES} bytes"));
            }
        }
        Ok(Some(line).filter(|it| !it.is_empty()))
    }

    /// Returns at Ctrl-C on a terminal. Discards other keys.
    pub(super) async fn interrupt(&mut self) {
        while self.is_terminal
            && let Some(byte) = self.byte().await
        {
            if byte == CTRL_C {
                return self.write("^C\n").await;
            }
        }
        std::future::pending::<()>().await;
    }

    async fn byte(&mut self) -> Option<u8> {
        while self.unread.is_empty() {
            self.unread = self.input.recv().await?;
        }
        Some(self.unread.get_u8())
    }

    async fn edit_line(&mut self) -> Option<Vec<u8>> {
        self.is_interrupted = false;
        let mut line = Vec::new();
        loop {
            match self.byte().await? {
                b'\r' | b'\n' => {
                    self.write("\n").await;
                    line.push(b'\n');
                    return Some(line);
                }
                CTRL_C => {
                    self.write("^C\n").await;
                    self.is_interrupted = true;
                    return None;
                }
                CTRL_D if line.is_empty() => return None,
                BACKSPACE | DELETE => self.erase(&mut line, 1).await,
                CTRL_U => self.erase(&mut line, LINE_BYTES).await,
                // Arrow keys and the like send a sequence that ends with a byte from `@` on.
                ESCAPE if matches!(self.unread.first(), Some(b'[' | b'O')) => {
                    self.unread.advance(1);
                    while self.byte().await? < b'@' {}
                }
                byte @ b' '.. if line.len() < LINE_BYTES => {
                    line.push(byte);
                    self.write(vec![byte]).await;
                }
                _ => {}
            }
        }
    }

    /// Erases up to `count` characters of UTF-8.
    async fn erase(&self, line: &mut Vec<u8>, count: usize) {
        for _ in 0..count {
            let Some(start) = line.iter().rposition(|it| it & 0xc0 != 0x80) else { return };
            line.truncate(start);
            self.write("\x08 \x08").await;
        }
    }
}
