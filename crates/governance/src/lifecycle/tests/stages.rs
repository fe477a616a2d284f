//! Tests the pipeline's checks of reachability and permission, and which checks apply to each category of message. The
//! customer has an email address and a phone number but no push device, and the channel `pager` requires the role
//! `urgent`.
//!
//! Each scenario lists inputs for one customer, with the expected output indented below them. `message` declares a
//! message step, `request` triggers its message, and `+outbox` or `-outbox` shows it entering or leaving the delivery
//! queue. `a#2` is a second request for message `a`. `permit` starts a delivery attempt. `settle` reports an attempt's
//! outcome. `next` is when the next timer is due. `visit` prints the step's overall status.

use crate::testing::check_scenario;

#[test]
fn an_unrestricted_message_is_sent_once_per_visit() {
    check_scenario(
        "
        message promo
        2024-03-01T10:00Z request promo
          promo/email released +outbox
        2024-03-01T10:00Z permit promo
          granted 1
          promo/email permitted
        2024-03-01T10:01Z settle promo accepted
          promo/email accepted -outbox
        2024-03-01T10:02Z request promo
        2024-03-01T10:02Z request promo#2
          promo#2/email released +outbox
        ",
    );
}

#[test]
fn a_message_takes_the_first_channel_that_reaches_the_customer() {
    check_scenario(
        "
        message promo channels=push,sms,email
        2024-03-01T10:00Z request promo
          promo/sms released +outbox
        message alarm channels=pager,email
        2024-03-01T10:00Z request alarm
          alarm/email released +outbox
        message urgent channels=pager,email role=urgent
        2024-03-01T10:00Z request urgent
          urgent/pager released +outbox
        message device channels=push
        2024-03-01T10:00Z request device
          device no_send unreachable
        2024-03-01T10:00Z visit device
          NotSent { reason: None }
        message other channels=pager
        2024-03-01T10:00Z request other
          other no_send channel_role
        ",
    );
}

#[test]
fn on_unreachable_defer_waits_for_an_address() {
    check_scenario(
        "
        message promo channels=email,push on_unreachable=defer
        2024-03-01T10:00Z untrait email
        2024-03-01T10:00Z request promo
          promo/email deferred unreachable next 2024-03-03T10:00
        2024-03-02T10:00Z trait email ada@example.com
          promo/email released +outbox
        message lost channels=push on_unreachable=defer
        2024-03-05T10:00Z request lost
          lost/push deferred unreachable next 2024-03-07T10:00
        2024-03-07T10:00Z wake
          lost/push expired
        2024-03-07T10:00Z visit lost
          Failed { reason: Reason { code: MaxDefer, cause: None, detail: \"\" } }
        ",
    );
}

#[test]
fn a_message_without_permission_is_never_deferred() {
    check_scenario(
        "
        message promo
        message letter topic=news
        2024-03-01T10:00Z request letter
          letter/email dropped unsubscribed
        2024-03-01T10:00Z topic news subscribed
        2024-03-01T10:00Z request letter#2
          letter#2/email released +outbox
        2024-03-01T10:00Z consent denied
          letter#2/email cancelled consent -outbox
        2024-03-01T10:00Z request promo
          promo/email dropped consent
        2024-03-01T10:00Z visit promo
          NotSent { reason: Some(Reason { code: Consent, cause: None, detail: \"`marketing` denied (test)\" }) }
        2024-03-02T10:00Z consent granted
        2024-03-02T10:00Z suppress email
        2024-03-02T10:00Z request promo#2
          promo#2/email dropped suppression_list
        ",
    );
}

#[test]
fn the_category_determines_which_stages_apply() {
    check_scenario(
        r#"
        policy {"id": "cap", "applies_to": "all", "checks": [{"frequency_cap": {"scope": "global", "limit": 0, "window": "rolling 1d"}}]}
        policy {"id": "night", "applies_to": "all", "checks": [{"quiet_hours": {"from": "21:00", "to": "08:00"}}]}
        policy {"id": "care", "applies_to": "all", "checks": [{"suppress_while": {"when": {"ticket": {"open": true}}}}]}
        message promo
        message service category=service
        message receipt category=transactional
        2024-03-01T10:00Z consent denied
        2024-03-01T10:00Z ticket open
        2024-03-01T10:00Z request promo service receipt
          promo/email dropped consent
          service/email released +outbox
          receipt/email released +outbox
        2024-03-01T22:00Z permit service
          refused quiet_hours
          service/email deferred quiet_hours next 2024-03-02T08:00 -outbox
        2024-03-01T22:00Z permit receipt
          granted 1
          receipt/email permitted
        2024-03-01T22:00Z topic offers unsubscribed
          service/email cancelled unsubscribed
        2024-03-01T22:00Z request service#2 receipt#2
          service#2/email dropped unsubscribed
          receipt#2/email released +outbox
        2024-03-01T22:00Z suppress email
          receipt/email unknown -outbox
          receipt#2/email cancelled suppression_list -outbox
        "#,
    );
}
