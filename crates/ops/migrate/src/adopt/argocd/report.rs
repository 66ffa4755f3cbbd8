//! The text of a plan. It has names of objects and of fields, and no values. Pure.

use std::collections::BTreeMap;

use kogge_model::text::{count, list};

use super::{
    compare::{Compared, Effect},
    decide::Start,
    plan::{Instance, Plan},
};
use crate::adopt::report::sections;

const MOST_FIELDS: usize = 10;

pub fn text(plan: &Plan) -> String {
    let copies = plan.settings.iter().chain(&plan.roots).map(|it| it.key.to_string());
    let mut all = vec![
        ("Argo CD".to_owned(), plan.lockout.describe()),
        ("The hub gets, unless it has them".to_owned(), copies.collect()),
    ];
    let mut by_cluster = BTreeMap::<&str, Vec<&Instance>>::new();
    for it in &plan.instances {
        by_cluster.entry(&it.cluster).or_default().push(it);
    }
    for (cluster, mut instances) in by_cluster {
        instances.sort_by_key(|it| &it.application);
        all.push((format!("Cluster {cluster}"), instances.into_iter().flat_map(lines).collect()));
    }
    sections(all, &plan.notes, &plan.risks)
}

fn lines(instance: &Instance) -> Vec<String> {
    let name = &instance.application.name;
    let title = match instance.start {
        Start::Adopts => {
            let objects = count(instance.objects.len(), "object");
            let when =
                if instance.is_awaited { "" } else { ", once its parent or its stage lets it" };
            return vec![format!("{name}: takes over {objects} without a change{when}")];
        }
        Start::Suspended => return vec![format!("{name}: stays suspended")],
        Start::Syncs => format!("{name}: syncs"),
        Start::AwaitsApproval => format!("{name}: waits for the approval of this sync"),
    };
    let hooks = instance.hooks.iter().map(|it| format!("run the hook {it}"));
    let details = instance.objects.iter().flat_map(effects).chain(hooks);
    [title].into_iter().chain(details.map(|it| format!("  {it}"))).collect()
}

fn effects(Compared { key, effect, .. }: &Compared) -> Vec<String> {
    match effect {
        Effect::None => Vec::new(),
        Effect::Create => vec![format!("create {key}")],
        Effect::Refused(why) => vec![format!("cannot apply {key}: {why}")],
        Effect::Change { fields, pods } => {
            let change = format!("change {key}: {}", list(fields, MOST_FIELDS));
            let restarts = pods.iter().map(|it| format!("  restart Pod {}/{it}", key.namespace));
            [change].into_iter().chain(restarts).collect()
        }
    }
}
