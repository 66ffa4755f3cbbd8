//! A stream of messages that a task sends.

use futures::{StreamExt as _, stream::BoxStream};
use tokio::{sync::mpsc, task::JoinHandle};

use crate::link::Desired;

/// Aborts the task when it is dropped.
pub(crate) struct AbortOnDrop(pub JoinHandle<()>);

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Turns the messages that a task sends into a stream. Dropping the stream aborts the task.
pub(crate) fn task_stream<F, T>(task: F) -> BoxStream<'static, Desired>
where
    F: FnOnce(mpsc::Sender<Desired>) -> T,
    T: Future<Output = ()> + Send + 'static,
{
    let (send, receive) = mpsc::channel(1_024);
    let running = AbortOnDrop(tokio::spawn(task(send)));
    futures::stream::unfold((receive, running), |(mut receive, running)| async move {
        receive.recv().await.map(|it| (it, (receive, running)))
    })
    .boxed()
}
