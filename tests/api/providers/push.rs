//! Devices find the provider of their platform.

use serde_json::json;

use super::account::Account;
use super::credentials::Browser;
use super::stage::{Stage, fate};

const ALL: &str = "
{kind: Channel, id: push, type: push, providers: [apns, fcm, webpush]}
---
{kind: Journey, id: all, category: service, entry: {event: all}, steps: [{id: tell, message: {channel: push, template: tea, vars: {cups: 1}}}]}
";

#[tokio::test(flavor = "multi_thread")]
async fn a_provider_serves_its_platform_alone_and_keeps_its_token_and_connection() {
    let accounts = [Account::of("apns").await, Account::of("fcm").await, Account::of("webpush").await];
    let ([apns, fcm, webpush], stage) = (&accounts, Stage::start(1, &accounts, "").await);
    stage.operator.applies(ALL).await;
    let elsewhere = tests::stand_in::StandIn::start(|asked| panic!("{asked:?}")).await;
    let browser = |origin: String| Browser::new().subscription(&format!("{origin}/push/1"));
    let devices = [
        (json!({"token": "1", "type": "iOS"}), "accepted", "apns"),
        (json!({"token": "2", "type": "android"}), "accepted", "fcm"),
        (json!({"token": browser(webpush.server.origin())}), "accepted", "webpush"),
        (json!({"token": browser(webpush.server.origin()).to_string(), "type": "web"}), "accepted", "webpush"),
        (json!({"token": "5", "type": "ios"}), "accepted", "apns"),
        (json!({"token": "6", "type": "android"}), "accepted", "fcm"),
        (
            json!({"token": "7", "type": "tv"}),
            "failed provider",
            "no provider of channel `push` supports devices of type `tv`",
        ),
        (browser(elsewhere.origin()), "failed provider", "is not in the `hosts` of provider `webpush`"),
        (json!({"token": "..", "type": "ios"}), "failed provider", "is `.` or `..`"),
    ];
    for (number, (device, expected, said)) in devices.into_iter().enumerate() {
        stage.see(&number.to_string(), &device).await;
        let message = stage.send(&number.to_string(), "all").await;
        assert_eq!(fate(&message), expected, "{message:?}");
        assert!(message.attempts[0].provider == said || message.detail.contains(said), "{message:?}");
    }
    let [one, other] = &apns.asked()[..] else { panic!("two devices of Apple") };
    assert_eq!(
        (one.is_http2, one.connection, &one.headers["authorization"]),
        (true, other.connection, &other.headers["authorization"])
    );
    assert_eq!((fcm.asked().len(), fcm.asked_for_tokens().len(), webpush.asked().len()), (2, 1, 2));
}
