//! Renders a chart without the APIs that the clusters of its release lack.
//!
//! Only the objects of a render show which clusters those are. So Helm first renders with all APIs of the hub,
//! and starts again if the chart must not see some of them. It writes nothing before its render is answered.

use kogge_model::{ObjectKey, text};
use kogge_sync::data::is_data;
use serde_json::Value;

use super::{
    Job, Program,
    arguments::arguments,
    post_render::Render,
    process::{Helm, failed},
};
use crate::{Stored, Withheld};

const MOST_NAMED: usize = 3;

/// A Helm that waits for the answer to its render.
type Waiting = (Helm, Option<Render>);

/// The APIs that a chart must not see, and those of them that it names.
#[derive(Default)]
struct Hidden {
    all: Withheld,
    named: Withheld,
}

pub(super) async fn render(program: &Program, job: &Job) -> Result<Waiting, String> {
    let running = job.running.as_ref().map(Stored::objects).unwrap_or_default();
    let first = attempt(program, job, &Hidden::default()).await;
    let objects = match &first {
        Ok((_, Some(render))) => render.objects.clone(),
        Ok((_, None)) => return first,
        // The chart may have failed on its path for another platform.
        Err(_) => {
            let Some(guess) = hidden(job, &running, &running).await? else { return first };
            let Ok((_, Some(render))) = attempt(program, job, &guess).await else { return first };
            render.objects
        }
    };
    let Some(hidden) = hidden(job, &objects, &running).await? else { return first };
    drop(first);
    let second = attempt(program, job, &hidden).await;
    let (helm, mut render) = second.map_err(|why| with_cause(why, &hidden.named))?;
    if let Some(render) = &mut render {
        render.objects.extend(lost_data(objects, &render.objects, &running));
    }
    helm.reveal_apis();
    Ok((helm, render))
}

async fn attempt(program: &Program, job: &Job, hidden: &Hidden) -> Result<Waiting, String> {
    let words = arguments(job, &hidden.named);
    let mut helm = Helm::start(program, job, words, hidden.all.clone()).await?;
    let render = helm.render(job).await?;
    Ok((helm, render))
}

/// `None` if the chart may see all APIs, or asks for none.
async fn hidden(job: &Job, objects: &[Value], running: &[Value]) -> Result<Option<Hidden>, String> {
    let all = (job.withholds)(objects, running);
    if all.0.is_empty() {
        return Ok(None);
    }
    let chart = job.chart.clone();
    let search = move || Ok(all.named_in(&chart)?.map(|named| Hidden { all, named }));
    tokio::task::spawn_blocking(search).await.map_err(|it| failed(it.into()))?
}

/// The data of the running revision that only a withheld API has taken out of the render. It stays in the release,
/// since nobody has removed it: a cluster has joined, or a policy has changed.
fn lost_data(mut with_all: Vec<Value>, rendered: &[Value], running: &[Value]) -> Vec<Value> {
    let has =
        |objects: &[Value], key: &ObjectKey| objects.iter().any(|it| ObjectKey::of(it) == *key);
    with_all.retain(|object| {
        let key = ObjectKey::of(object);
        is_data(object) && has(running, &key) && !has(rendered, &key)
    });
    with_all
}

fn with_cause(error: String, Withheld(named): &Withheld) -> String {
    if named.is_empty() {
        return error;
    }
    format!(
        "{error}; the chart did not see {}, which a cluster of the release lacks; to show an API anyway, \
         apply its CRD to the hub",
        text::list(named, MOST_NAMED)
    )
}
