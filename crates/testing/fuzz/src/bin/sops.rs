//! The program of `cargo fuzz` for the target `sops`.
#![no_main]

libfuzzer_sys::fuzz_target!(init: kogge_fuzz::sow("sops"), |input: &[u8]| kogge_fuzz::run("sops", input));
