//! Prints panics without the values that their messages quote. The standard library and other crates quote offending
//! strings, which may be customer data.

use std::any::Any;
use std::backtrace::{Backtrace, BacktraceStatus};
use std::io::Write;

use baton_model::redaction::without_values;

/// Installs the redacting panic hook for the whole process. Call it from the binary.
pub fn redact_panics() {
    std::panic::set_hook(Box::new(|panic| {
        let thread = std::thread::current();
        let name = thread.name().unwrap_or("<unnamed>");
        let location = panic.location().map_or_default(ToString::to_string);
        let backtrace = Backtrace::capture();
        let frames =
            if backtrace.status() == BacktraceStatus::Captured { backtrace.to_string() } else { String::new() };
        // Bypass `tracing`, which may be what panicked. A failure here cannot be reported.
        let _ = write!(
            std::io::stderr(),
            "thread '{name}' panicked at {location}:\n{}\n{frames}",
            redacted_message(panic.payload())
        );
    }));
}

/// Returns the panic's message without values. A string literal contains none, and is kept whole.
fn redacted_message(payload: &(dyn Any + Send)) -> String {
    let fixed = payload.downcast_ref::<&str>().map(ToString::to_string);
    fixed.or_else(|| payload.downcast_ref::<String>().map(String::as_str).map(without_values)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn panic_message_omits_quoted_values() {
        let name = "Zoë Lovelace".to_owned();
        let payload = std::panic::catch_unwind(|| name[..3].to_owned()).unwrap_err();
        let redacted = redacted_message(payload.as_ref());
        assert!(redacted.contains("char boundary") && !redacted.contains('ë'), "{redacted}");
        assert_eq!(redacted_message(&"`fixed` words"), "`fixed` words");
    }
}
