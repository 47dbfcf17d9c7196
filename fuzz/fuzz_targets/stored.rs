//! libFuzzer's way into [`growler_fuzz::stored::stored`].
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| growler_fuzz::stored::stored(bytes));
