//! The console with 200 simulated clusters and 20,000 pods. `tests/console/bench.mjs` measures it.

use kogge_testkit::{browser, programs::kogge_path};

fn main() {
    let script = browser::script("bench.mjs", &kogge_path());
    assert!(script.expect(browser::MISSING).status().expect("node was found").success());
}
