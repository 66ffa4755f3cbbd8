//! The fleet view on the simulated clusters of `kogge up`.

use crate::{
    common::{self, Kubectl},
    tour::Tour,
};

#[test]
fn fleet_of_up_shows_and_touches_its_pods() {
    let dir = tempfile::tempdir().expect("temp dir");
    let data = dir.path().join("fleet");
    let Some(kubectl) = Kubectl::or_skip(data.join("kubeconfig")) else { return };
    let _up = common::up(&data);
    let tour = Tour { kubectl, websockets: true };
    tour.prints("config set-context --current --namespace=my-project", "modified");
    tour.read("member1");
    tour.read_as_browser("my-project", "member1");
    tour.read_job();
    tour.stream("", &tour.pod_on("member2"));
    tour.forward("port-forward svc/web :80", "web-");
    tour.drain("member3");
}
