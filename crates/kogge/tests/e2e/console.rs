//! The console in headless Chromium. Each test runs a script of `tests/console`.

mod causes;
mod other_tools;
mod teams;

#[test]
fn pages_are_readable_for_everyone() {
    kogge_testkit::browser::run("pages.mjs", None);
}

#[test]
fn actions_do_what_their_confirmation_shows() {
    kogge_testkit::browser::run("actions.mjs", None);
}

#[test]
fn users_see_and_do_only_what_their_roles_allow() {
    kogge_testkit::browser::run("access.mjs", None);
}

#[test]
fn open_pages_follow_the_fleet_without_growing() {
    kogge_testkit::browser::run("live.mjs", None);
}

#[test]
fn reports_equal_those_of_the_commands_and_stay_with_their_user() {
    kogge_testkit::browser::run("reports.mjs", None);
}

#[test]
fn page_of_backups_has_the_text_of_its_command_and_commands_that_work() {
    kogge_testkit::browser::run("backups.mjs", None);
}

#[test]
fn application_has_one_page_from_its_commit_to_its_pods() {
    kogge_testkit::browser::run("applications.mjs", None);
}

#[test]
fn bad_day_has_one_ranked_banner_for_each_cause() {
    kogge_testkit::browser::run("bad-day.mjs", None);
}

#[test]
fn demo_has_problems_to_find_and_buttons_for_a_working_day() {
    kogge_testkit::browser::run("daily.mjs", None);
}

#[test]
fn trial_on_plain_contexts_is_readable_and_shows_an_outage() {
    kogge_testkit::browser::run("trial.mjs", None);
}
