//! The console in headless Chromium. Each test runs a script of `tests/console`.

mod common;

use std::path::Path;

use kogge_testkit::{browser, skip};

fn run(script: &str) {
    let command = browser::script(script, Path::new(common::kogge().get_program()));
    let Some(mut command) = skip::unless(command, browser::MISSING) else { return };
    let output = command.output().expect("node was found");
    eprintln!("{}", String::from_utf8_lossy(&[output.stdout, output.stderr].concat()));
    assert!(output.status.success(), "{script} failed");
}

#[test]
fn pages_are_readable_for_everyone() {
    run("pages.mjs");
}

#[test]
fn actions_do_what_their_confirmation_shows() {
    run("actions.mjs");
}

#[test]
fn users_see_and_do_only_what_their_roles_allow() {
    run("access.mjs");
}

#[test]
fn open_pages_follow_the_fleet_without_growing() {
    run("live.mjs");
}
