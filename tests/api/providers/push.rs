//! Devices find the provider of their platform.

use serde_json::json;

use super::account::{FakeAccount, body};
use super::credentials::FakeBrowser;
use super::fixture::{ProviderFixture, state_and_reason};
use crate::harness::eventually;

const ALL: &str = "
{kind: Channel, id: push, type: push, providers: [apns, fcm, webpush]}
---
{kind: Journey, id: all, category: service, entry: {event: all}, steps: [{id: tell, message: {channel: push, template: tea, vars: {cups: 1}}}]}
";

#[tokio::test(flavor = "multi_thread")]
async fn a_provider_serves_its_platform_alone_and_keeps_its_token_and_connection() {
    let accounts =
        [FakeAccount::start("apns").await, FakeAccount::start("fcm").await, FakeAccount::start("webpush").await];
    let [apns, fcm, webpush] = &accounts;
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    fixture.operator.apply(ALL).await;
    let elsewhere = tests::fake_http::FakeHttpServer::start(|received| panic!("{received:?}")).await;
    let browser = |origin: String| FakeBrowser::new().subscription(&format!("{origin}/push/1"));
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
    for (number, (device, expected, output)) in devices.into_iter().enumerate() {
        fixture.register_device(&number.to_string(), &device).await;
        let message = fixture.send(&number.to_string(), "all").await;
        assert_eq!(state_and_reason(&message), expected, "{message:?}");
        assert!(message.attempts[0].provider == output || message.detail.contains(output), "{message:?}");
    }
    let [one, other] = &apns.take_requests()[..] else { panic!("two devices of Apple") };
    assert_eq!(
        (one.is_http2, one.connection, &one.headers["authorization"]),
        (true, other.connection, &other.headers["authorization"])
    );
    assert_eq!((fcm.take_requests().len(), fcm.token_requests().len(), webpush.take_requests().len()), (2, 1, 2));
}

const EVERYWHERE: &str = "
---
kind: Journey
id: everywhere
category: service
entry: {event: everywhere}
steps: [{id: tell, message: {channel: push, devices: all, template: tea, vars: {cups: 1}}}]
";

#[tokio::test(flavor = "multi_thread")]
async fn a_message_goes_to_the_latest_device_that_has_a_provider_or_to_all_of_those() {
    let accounts =
        [FakeAccount::start("apns").await, FakeAccount::start("fcm").await, FakeAccount::start("webpush").await];
    let [apns, fcm, _] = &accounts;
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    fixture.operator.apply(&format!("{ALL}{EVERYWHERE}")).await;
    for (token, platform) in [("old", "android"), ("tablet", "ios"), ("phone", "android"), ("telly", "tv")] {
        fixture.register_device("eva", &json!({"token": token, "type": platform})).await;
    }
    let tokens = || {
        let mut tokens: Vec<_> =
            fcm.take_requests().iter().map(|received| body(received)["message"]["token"].to_string()).collect();
        tokens.sort();
        tokens.join(" ").replace('"', "")
    };
    let outcomes = async |count: usize| {
        let ended = async || {
            let listed = fixture.operator.run("message list --customer eva -o json").await;
            let listed: serde_json::Value = listed.parse().unwrap();
            let states = listed["messages"].as_array()?.iter().filter_map(|message| message["state"].as_str());
            let mut states: Vec<_> = states.filter(|state| ["accepted", "failed"].contains(state)).collect();
            states.sort_unstable();
            (states.len() == count).then(|| states.join(" "))
        };
        eventually("the messages have ended", ended).await
    };

    assert_eq!(state_and_reason(&fixture.send("eva", "all").await), "accepted");
    assert_eq!((tokens(), apns.take_requests().len()), ("phone".to_owned(), 0));

    // The tablet's app was uninstalled. That affects no other device.
    apns.script(apns.sample_response("bad_address"));
    fixture.trigger("eva", "everywhere").await;
    assert_eq!(outcomes(4).await, "accepted accepted accepted failed");
    assert_eq!((tokens(), apns.take_requests().len()), ("old phone".to_owned(), 1));
    let customer = fixture.operator.run("customer get eva").await;
    assert!(customer.contains("android") && !customer.contains("ios"), "{customer}");

    // A token that ends is that of the device which was tried, although another one is the latest.
    fcm.script(fcm.sample_response("bad_address"));
    fixture.trigger("eva", "all").await;
    outcomes(5).await;
    fixture.trigger("eva", "everywhere").await;
    outcomes(6).await;
    assert_eq!(tokens(), "old phone");
    fixture.operator.run("cluster check").await;
}
