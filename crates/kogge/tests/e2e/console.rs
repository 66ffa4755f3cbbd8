//! The console in headless Chromium. Each test runs a script of `tests/console`.

use crate::common::in_browser;

#[test]
fn pages_are_readable_for_everyone() {
    in_browser("pages.mjs", None);
}

#[test]
fn actions_do_what_their_confirmation_shows() {
    in_browser("actions.mjs", None);
}

#[test]
fn users_see_and_do_only_what_their_roles_allow() {
    in_browser("access.mjs", None);
}

#[test]
fn open_pages_follow_the_fleet_without_growing() {
    in_browser("live.mjs", None);
}

#[test]
fn reports_equal_those_of_the_commands_and_stay_with_their_user() {
    in_browser("reports.mjs", None);
}

#[test]
fn page_of_backups_has_the_text_of_its_command_and_commands_that_work() {
    in_browser("backups.mjs", None);
}

#[test]
fn demo_has_problems_to_find_and_buttons_for_a_working_day() {
    in_browser("daily.mjs", None);
}
