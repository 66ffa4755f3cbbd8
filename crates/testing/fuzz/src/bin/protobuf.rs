//! The program of `cargo fuzz` for the target `protobuf`.
#![no_main]

libfuzzer_sys::fuzz_target!(init: kogge_fuzz::sow("protobuf"), |input: &[u8]| kogge_fuzz::run("protobuf", input));
