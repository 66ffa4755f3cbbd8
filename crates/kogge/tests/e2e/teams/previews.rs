//! The effects that a plan must mention, although no render shows them.

use super::{PHASE, add_team, approve_and_undo, assert_has, setup::Story, ship};

/// Returns CI's plan for a pull request with the edits of this script.
pub fn plan_of(story: &Story, edits: &str) -> String {
    story.developer.run(&format!(
        "git checkout -B try origin/main
         {edits}
         git add . && git commit -m Try && git push --force origin HEAD:refs/pull/7/merge"
    ));
    story.ci.follow("Plan pull requests")
}

#[test]
fn plans_name_the_effects_that_no_render_shows() {
    let Some(story) = &Story::start_or_skip() else { return };
    add_team(story);
    ship(story);
    story.release("2", "main");
    story.team.shows(PHASE, "WaitingForApproval");
    approve_and_undo(story);

    let values = "valuesFrom: [{kind: Secret, name: db, valuesKey: pw, targetPath: pw}]";
    let plan = plan_of(story, &format!("echo '  {values}' >> deploy/release.yaml"));
    assert_has(&plan, &["values from Secret db change", "job.batch/migrate", "release was undone"]);

    let plan = plan_of(story, "echo 'more: 1' >> chart/values.yaml");
    assert_has(&plan, &["No changes", "but its version does not"]);
    assert!(!plan.contains("undone"), "{plan}");
    story.team.kogge("plan --from main -n ledger").fails("does not go with --from");

    let loss = story.hub.api.kogge("plan --lose prod-eu -n ledger").out;
    assert_has(&loss, &["Runs nowhere", "its copy on staging is in another environment"]);
}
