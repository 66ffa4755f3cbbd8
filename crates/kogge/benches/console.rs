//! The console with 200 simulated clusters and 20,000 pods. `tests/console/bench.mjs` measures it.

use std::path::Path;

use kogge_testkit::browser;

fn main() {
    let script = browser::script("bench.mjs", Path::new(env!("CARGO_BIN_EXE_kogge")));
    assert!(script.expect(browser::MISSING).status().expect("node was found").success());
}
