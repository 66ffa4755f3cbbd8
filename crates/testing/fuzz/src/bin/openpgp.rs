//! The program of `cargo fuzz` for the target `openpgp`.
#![no_main]

libfuzzer_sys::fuzz_target!(init: kogge_fuzz::sow("openpgp"), |input: &[u8]| kogge_fuzz::run("openpgp", input));
