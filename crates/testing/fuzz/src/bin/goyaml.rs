//! The program of `cargo fuzz` for the target `goyaml`.
#![no_main]

libfuzzer_sys::fuzz_target!(init: kogge_fuzz::sow("goyaml"), |input: &[u8]| kogge_fuzz::run("goyaml", input));
