//! The program of `cargo fuzz` for the target `age`.
#![no_main]

libfuzzer_sys::fuzz_target!(init: kogge_fuzz::sow("age"), |input: &[u8]| kogge_fuzz::run("age", input));
