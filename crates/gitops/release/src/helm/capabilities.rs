//! Renders a chart without the APIs that the clusters of its release lack.
//!
//! Only the objects of a render show which clusters those are. So Helm first renders with all APIs of the hub,
//! and starts again if the chart must not see some of them. It writes nothing before its render is answered.

use std::collections::BTreeSet;

use kogge_model::{ObjectKey, object::annotation, text};
use kogge_sync::{
    data::{is_data, marked},
    marks::HELM_POLICY,
};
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
    let found = match &first {
        Ok((_, Some(render))) => hidden(job, &render.objects, &running).await?,
        Ok((_, None)) => None,
        Err(_) => hidden_after_failure(program, job, &running).await?,
    };
    let earlier = job.running.as_ref().and_then(|it| it.withheld.as_ref());
    let Some(hidden) = found else {
        let (helm, mut render) = first?;
        if let Some(Render { objects, .. }) = &mut render {
            objects.extend(kept_data(running, objects, &[], earlier.is_some()));
        }
        return Ok((helm, render));
    };
    // This also ends the first run of Helm.
    let with_all = first.ok().and_then(|(_, render)| Some(render?.objects));
    let second = attempt(program, job, &hidden).await;
    let (helm, mut render) = second.map_err(|why| with_cause(why, &hidden.named))?;
    helm.reveal_apis();
    if let Some(Render { objects, .. }) = &mut render {
        let sees_other_apis = earlier.is_some_and(|it| *it != hidden.named.digest());
        let is_in_doubt = with_all.is_none() || sees_other_apis;
        objects.extend(kept_data(running, objects, &with_all.unwrap_or_default(), is_in_doubt));
    }
    Ok((helm, render))
}

/// The chart may have failed on its path for another platform. A render for the clusters of the running revision,
/// or else for all, then shows its objects.
async fn hidden_after_failure(
    program: &Program,
    job: &Job,
    running: &[Value],
) -> Result<Option<Hidden>, String> {
    let Some(guess) = hidden(job, running, running).await? else { return Ok(None) };
    let Ok((_, Some(render))) = attempt(program, job, &guess).await else { return Ok(None) };
    hidden(job, &render.objects, running).await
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

/// The data of the running revision that the render lacks although nobody has removed it: a cluster has joined or
/// left, or a policy has changed.
///
/// An object that the render `with_all` APIs still has stays in the release. If the cause `is_in_doubt`, because that
/// render has failed or the chart sees other APIs than before, the object stays once more with Helm's mark to keep it.
/// The next upgrade then leaves it behind.
fn kept_data(
    running: Vec<Value>,
    rendered: &[Value],
    with_all: &[Value],
    is_in_doubt: bool,
) -> Vec<Value> {
    let rendered: BTreeSet<ObjectKey> = rendered.iter().map(ObjectKey::of).collect();
    let keep = |mut object: Value| {
        let key = ObjectKey::of(&object);
        if rendered.contains(&key) || !is_data(&marked(&object, || None)) {
            return None;
        }
        if let Some(newest) = with_all.iter().find(|it| ObjectKey::of(it) == key) {
            return Some(newest.clone());
        }
        let needs_mark = is_in_doubt && annotation(&object, HELM_POLICY) != Some("keep");
        object["metadata"]["annotations"][HELM_POLICY] = "keep".into();
        needs_mark.then_some(object)
    };
    running.into_iter().filter_map(keep).collect()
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

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn data_stays_unless_a_person_is_known_to_have_removed_it() {
        let object =
            |version, kind| json!({"apiVersion": version, "kind": kind, "metadata": {"name": "a"}});
        let claim = object("v1", "PersistentVolumeClaim");
        let all =
            [claim.clone(), object("v1", "ConfigMap"), object("route.openshift.io/v1", "Route")];
        assert_eq!(kept_data(all.to_vec(), &[], &all, false), [claim]);
        assert!(kept_data(all.to_vec(), &all, &all, true).is_empty());
        assert!(kept_data(all.to_vec(), &[], &[], false).is_empty(), "the chart has removed it");

        let in_doubt = kept_data(all.to_vec(), &[], &[], true);
        let [kept] = &in_doubt[..] else { panic!("{in_doubt:?}") };
        assert_eq!(annotation(kept, HELM_POLICY), Some("keep"));
        assert!(kept_data(in_doubt, &[], &[], true).is_empty(), "the mark protects it now");
    }
}
