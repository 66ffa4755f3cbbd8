//! The program of `cargo fuzz` for the target `spdy`.
#![no_main]

libfuzzer_sys::fuzz_target!(init: kogge_fuzz::sow("spdy"), |input: &[u8]| kogge_fuzz::run("spdy", input));
