//! The program of `cargo fuzz` for the target `ssh`.
#![no_main]

libfuzzer_sys::fuzz_target!(init: kogge_fuzz::sow("ssh"), |input: &[u8]| kogge_fuzz::run("ssh", input));
