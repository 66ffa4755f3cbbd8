//! Two public applications on simulated clusters.

use kogge_testkit::Fleet;

use crate::applications::{self, Member, Stage, git::Repository};

#[test]
fn simulated_members_run_both_applications() {
    let Some(apps) = kogge_testkit::apps::or_skip() else { return };
    let Some(fleet) = Fleet::or_skip(&[]) else { return };
    let hub = fleet.hub.clone();
    let member =
        |name: &str| Member { name: name.to_owned(), api: hub.clone(), context: name.to_owned() };
    let members = ["member1", "member2", "member3"].map(member).into();
    let repository = Repository(fleet.data().join("my-project"));
    applications::run(&Stage { hub, members, repository, makes_volumes: true }, &apps);
}
