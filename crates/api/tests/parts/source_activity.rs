//! What a node has seen of a source's signatures.

use baton_api::sources::activity::LocalSourceState;
use baton_source::SignatureError;
use jiff::{SignedDuration, Timestamp};

#[test]
fn only_a_recent_run_of_refusals_is_a_problem() {
    // `w` is a wrong signature, `u` an unsigned request, `+` a valid one; `h` and `d` let an hour and a day pass.
    for (requests, is_failing) in [
        ("wwww", false),
        ("wwwww", true),
        ("wwwww+", false),
        ("wwww+w", false),
        ("wwwwwh", false),
        ("whwhwhwhw", true),
        ("wwwwdw", false),
        (&"u".repeat(19), false),
        (&"u".repeat(20), true),
    ] {
        let mut seen = LocalSourceState::default();
        let mut now = Timestamp::UNIX_EPOCH;
        for request in requests.chars() {
            match request {
                'w' => seen.record_signature_check(&Err(SignatureError::Mismatch(String::new())), now),
                'u' => seen.record_signature_check(&Err(SignatureError::Missing(String::new())), now),
                '+' => seen.record_signature_check(&Ok(()), now),
                _ => now += SignedDuration::from_hours(if request == 'h' { 1 } else { 24 }),
            }
        }
        assert_eq!(seen.signature_problem(now).is_some(), is_failing, "{requests}");
    }
}
