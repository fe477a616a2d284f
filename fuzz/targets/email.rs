//! Reads the input as a received email.

#![no_main]

libfuzzer_sys::fuzz_target!(|raw: &[u8]| {
    drop(baton_mail::read(raw));
});
