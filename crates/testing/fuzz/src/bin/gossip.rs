//! The program of `cargo fuzz` for the target `gossip`.
#![no_main]

libfuzzer_sys::fuzz_target!(init: kogge_fuzz::sow("gossip"), |input: &[u8]| kogge_fuzz::run("gossip", input));
