//! The reasons why a generator made no artifacts, and the limits of one build.

use kogge_api::{Message, condition, reason};

pub(super) const VALIDATION_FAILED: &str = "ValidationFailed";
pub(super) const SOURCE_FETCH_FAILED: &str = "SourceFetchFailed";
pub(super) const RECONCILIATION_FAILED: &str = "ReconciliationFailed";

/// About one step for each file that a copy reads or compares with a pattern.
const STEPS: usize = 10_000_000;
/// The bytes that a build unpacks or merges.
const BYTES: usize = 100 << 20;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Failure {
    pub reason: &'static str,
    pub message: Message,
}

impl Failure {
    pub fn new(reason: &'static str, message: impl Into<Message>) -> Self {
        Self { reason, message: message.into() }
    }

    pub fn invalid(message: String) -> Self {
        Self::new(VALIDATION_FAILED, message)
    }

    pub fn build(message: String) -> Self {
        Self::new(reason::BUILD_FAILED, message)
    }

    /// Whether only a change of the spec or of the rights helps.
    pub fn is_stalled(&self) -> bool {
        [condition::UNSUPPORTED, reason::ACCESS_DENIED, VALIDATION_FAILED].contains(&self.reason)
    }
}

impl From<kogge_client::Error> for Failure {
    fn from(error: kogge_client::Error) -> Self {
        Self::new(RECONCILIATION_FAILED, error.chain())
    }
}

/// The work and the memory that are left for all artifacts of a generator.
#[derive(Clone, Copy, Debug)]
pub(super) struct Budget {
    steps: usize,
    bytes: usize,
}

impl Default for Budget {
    fn default() -> Self {
        Self { steps: STEPS, bytes: BYTES }
    }
}

impl Budget {
    pub fn spend_steps(&mut self, steps: usize) -> Result<(), String> {
        let spent = "the generator reads too many files; narrow its patterns, or split it";
        self.steps = self.steps.checked_sub(steps).ok_or(spent)?;
        Ok(())
    }

    pub fn spend_bytes(&mut self, bytes: usize) -> Result<(), String> {
        let spent = || format!("the generator unpacks and merges more than {} MiB", BYTES >> 20);
        self.bytes = self.bytes.checked_sub(bytes).ok_or_else(spent)?;
        Ok(())
    }

    pub fn bytes(&self) -> u64 {
        self.bytes as u64
    }
}
