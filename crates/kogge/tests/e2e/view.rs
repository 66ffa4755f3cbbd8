//! The fleet view on the simulated clusters of `kogge up`.

use kogge_testkit::Fleet;

use crate::tour::Tour;

#[test]
fn fleet_of_up_shows_and_touches_its_pods() {
    let Some(fleet) = Fleet::or_skip(&[]) else { return };
    let api = &fleet.hub;
    let tour = Tour { api: api.clone(), websockets: true };
    tour.prints("config set-context --current --namespace=my-project", "modified");
    tour.read("member1");
    tour.read_as_browser("my-project", "member1");
    tour.read_job();
    tour.stream("", &tour.pod_on("member2"));
    tour.forward("port-forward svc/web :80", "web-");
    tour.drain("member3");
}
