//! Tests the fallback to a message step's next channel when a message is capped, fails or loses its address.
//!
//! Each scenario lists inputs for one customer, with the expected output indented below them. `message` declares a
//! message step, `request` triggers its message, and `+outbox` or `-outbox` shows it entering or leaving the delivery
//! queue. `a#2` is a second request for message `a`. `permit` starts a delivery attempt. `settle` reports an attempt's
//! outcome. The outcome `refused` is permanent, and `failed` is temporary. `visit` prints the step's overall status.

use crate::testing::check_scenario;

#[test]
fn a_capped_message_tries_the_next_channel_that_reaches_the_customer() {
    check_scenario(
        r#"
        policy {"id": "cap", "applies_to": "all", "checks": [{"frequency_cap": {"scope": "channel", "limit": 1, "window": "rolling 24h"}}]}
        message a channels=email,push,sms on_capped=alternate
        2024-03-01T10:00Z request a
          a/email released +outbox
        2024-03-01T10:00Z request a#2
          a#2/email dropped frequency_cap
          a#2/sms released +outbox
        2024-03-01T10:00Z request a#3
          a#3/email dropped frequency_cap
          a#3/sms dropped frequency_cap
        2024-03-01T10:00Z visit a#2
          Waiting
        "#,
    );
}

#[test]
fn a_failed_message_tries_the_next_channel() {
    check_scenario(
        "
        message a channels=email,sms on_failed=alternate max_defer=1h
        2024-03-01T10:00Z request a
          a/email released +outbox
        2024-03-01T10:00Z permit a
          granted 1
          a/email permitted
        2024-03-01T10:10Z settle a refused
          a/email failed provider -outbox
          a/sms released +outbox
        2024-03-01T11:30Z permit a/sms
          refused max_defer
          a/sms expired -outbox
        2024-03-01T11:30Z visit a
          Failed { reason: Reason { code: MaxDefer, cause: None, detail: \"\" } }
        ",
    );
}

#[test]
fn a_message_whose_address_is_removed_tries_the_next_channel() {
    check_scenario(
        "
        message a channels=email,sms
        2024-03-01T10:00Z request a
          a/email released +outbox
        2024-03-01T10:10Z untrait email
          a/email dropped unreachable -outbox
          a/sms released +outbox
        2024-03-01T10:20Z untrait phone
          a/sms dropped unreachable -outbox
        2024-03-01T10:20Z visit a
          NotSent { reason: Some(Reason { code: Unreachable, cause: None, detail: \"no address for `sms`\" }) }
        ",
    );
}

#[test]
fn a_message_to_all_channels_has_no_fallback() {
    check_scenario(
        r#"
        policy {"id": "cap", "applies_to": "all", "checks": [{"frequency_cap": {"scope": "global", "limit": 1, "window": "rolling 24h"}}]}
        message a strategy=all channels=email,sms on_capped=alternate
        2024-03-01T10:00Z request a
          a/email released +outbox
          a/sms dropped frequency_cap
        "#,
    );
}
