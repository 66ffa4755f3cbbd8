//! Keeps parsing, compression and file reads off the caller's async threads.

use std::panic::resume_unwind;

use tokio::{runtime::Handle, sync::oneshot, task::spawn_blocking};

/// Runs `work` on a blocking thread. If the returned future is dropped, `work` is dropped at its
/// next pause.
pub async fn off_runtime<T: Send + 'static>(work: impl Future<Output = T> + Send + 'static) -> T {
    let (_alive, dropped) = oneshot::channel::<()>();
    let runtime = Handle::current();
    let work = Box::pin(work);
    let thread = spawn_blocking(move || {
        runtime.block_on(async {
            tokio::select! {
                biased;
                _ = dropped => None,
                output = work => Some(output),
            }
        })
    });
    match thread.await {
        Ok(Some(output)) => output,
        Err(error) if error.is_panic() => resume_unwind(error.into_panic()),
        // The runtime shuts down, and drops this future too.
        Ok(None) | Err(_) => std::future::pending().await,
    }
}
