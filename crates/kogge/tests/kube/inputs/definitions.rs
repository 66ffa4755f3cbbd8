//! The CRDs of popular projects get the same answer from the hub as from a real kube-apiserver.

use std::collections::BTreeSet;

use kogge_model::object;

use super::{definitions_in, paths_or_skip};
use crate::api::{Pair, server::JSON};

const PATH: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

#[tokio::test(flavor = "multi_thread")]
async fn definitions_of_projects_get_the_same_answers() {
    let Some(projects) = paths_or_skip("KOGGE_DEFINITIONS") else { return };
    let Some(pair) = Pair::or_skip().await else { return };
    let mut seen = BTreeSet::new();
    let mut refused = 0;
    let mut differences = Vec::new();
    for project in &projects {
        let mut all = definitions_in(project);
        all.retain(|it| seen.insert(object::name(it).to_owned()));
        assert!(!all.is_empty(), "{} has no further definition", project.display());
        for definition in all {
            let (mut hub, _) = pair.hub.send("POST", PATH, JSON, &definition).await;
            let (mut real, _) = pair.real.send("POST", PATH, JSON, &definition).await;
            refused += usize::from(real.object.is_null());
            // The hub accepts the names within the request, and Kubernetes a moment later.
            for answer in [&mut hub, &mut real] {
                answer.object = answer.object["spec"].take();
            }
            let name = object::name(&definition);
            differences.extend(hub.difference(&real).map(|it| format!("{name}: {it}")));
        }
    }
    eprintln!(
        "{} definitions of {} projects, of which Kubernetes refuses {refused}",
        seen.len(),
        projects.len()
    );
    assert_eq!(differences, [""; 0]);
}
