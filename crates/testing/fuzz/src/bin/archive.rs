//! The program of `cargo fuzz` for the target `archive`.
#![no_main]

libfuzzer_sys::fuzz_target!(init: kogge_fuzz::sow("archive"), |input: &[u8]| kogge_fuzz::run("archive", input));
