//! The console with 200 simulated clusters and 20,000 pods. `tests/console/bench.mjs` measures it.

#[path = "../tests/support/common/mod.rs"]
mod common;

use std::path::Path;

use kogge_testkit::browser;

fn main() {
    let script = browser::script("bench.mjs", Path::new(common::kogge().get_program()));
    assert!(script.expect(browser::MISSING).status().expect("node was found").success());
}
