//! Which items of webhooks are the same event, and whose they are.

use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::harness::{IngressFixture, eventually};

impl IngressFixture {
    async fn deliver_with_key(&self, source: &str, more: Option<&str>, body: &Value) {
        let headers = [Some(format!("authorization: Bearer {}", self.key)), more.map(str::to_owned)];
        let headers: Vec<String> = headers.into_iter().flatten().collect();
        let receipt = self.deliver(source, &headers, body.to_string().as_bytes()).await.json();
        assert_eq!(receipt["set_aside"], 0, "{receipt}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repeated_opt_out_without_an_id_is_applied_and_a_retry_undoes_nothing() {
    let shop = IngressFixture::start(1, "").await;
    let line = "{customer: item.user, event: Subscription Changed, id: item.id, \
        properties: {topic: {value: offers}, status: item.status}}";
    shop.operator.apply(&format!("{{kind: Source, id: prefs, webhook: {{}}, each: body, events: [{line}]}}")).await;
    // Each word is a request: `-` unsubscribes, `+` subscribes.
    for (customer, requests, expected) in [
        ("again", "- + -", "unsubscribed"),
        ("late", "+ - +", "unsubscribed"),
        ("batch", "-+ -+", "subscribed"),
        ("with-id", "- + -", "subscribed"),
        ("with-key", "- + -", "subscribed"),
    ] {
        for request in requests.split(' ') {
            let id = (customer == "with-id").then_some(request);
            let item = |sign| {
                json!({
                    "user": customer,
                    "id": id,
                    "status": if sign == '-' { "unsubscribed" } else { "subscribed" },
                })
            };
            let key = (customer == "with-key").then(|| format!("idempotency-key: {request}"));
            shop.deliver_with_key("prefs", key.as_deref(), &request.chars().map(item).collect()).await;
        }
        let known = shop.operator.run(&format!("customer get {customer}")).await;
        assert!(known.contains(&format!(" {expected} since")), "{customer}: {known}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_does_not_renew_an_unsubscribe_from_all_that_has_an_exception() {
    let shop = IngressFixture::start(1, "").await;
    let line = "{customer: item.user, event: Subscription Changed, properties: item}";
    shop.operator.apply(&format!("{{kind: Source, id: prefs, webhook: {{}}, each: body, events: [{line}]}}")).await;
    for (customer, status, events) in [("ada", "subscribed", 2), ("bo", "unsubscribed", 4)] {
        let item = |topic, status| json!({"user": customer, "topic": topic, "status": status});
        for _ in 0..2 {
            shop.deliver_with_key("prefs", None, &json!([item("*", "unsubscribed"), item("offers", status)])).await;
        }
        assert_eq!(shop.events(customer).await.len(), events, "{customer}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_same_id_in_two_inner_lists_is_two_events() {
    let shop = IngressFixture::start(1, "").await;
    let fields = "each: [body, item.lines], events: [{customer: parent.user, event: Line, id: item.n}]";
    shop.operator.apply(&format!("{{kind: Source, id: lines, webhook: {{}}, {fields}}}")).await;
    let order =
        |lines: &[u8]| json!({"user": "ada", "lines": lines.iter().map(|n| json!({"n": n})).collect::<Value>()});
    let both = json!([order(&[1]), order(&[1, 2])]);
    for body in [&both, &both, &json!([order(&[2])])] {
        shop.deliver_with_key("lines", None, body).await;
    }
    assert_eq!(shop.event_fields("ada", "message_id").await, json!(["lines/0//1", "lines/0/1.0/1", "lines/0//2"]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_header_in_latin1_names_its_customer() {
    let shop = IngressFixture::start(1, "").await;
    shop.operator.apply("{kind: Source, id: bus, webhook: {}, format: cloudevents}").await;
    for (id, subject, customer) in [(1, &b"Zo\xeb"[..], "Zoë"), (2, "Zoé".as_bytes(), "Zoé")] {
        let head = format!(
            "POST /in/bus HTTP/1.1\r\nHost: shop\r\nAuthorization: Bearer {}\r\nContent-Length: 0\r\n\
             ce-specversion: 1.0\r\nce-id: {id}\r\nce-source: /s\r\nce-type: Seen\r\nce-subject: ",
            shop.key
        );
        let is_taken = async || {
            let mut stream = TcpStream::connect(shop.address).await.unwrap();
            let mut status = [0; 12];
            stream.write_all(&[head.as_bytes(), subject, b"\r\n\r\n"].concat()).await.unwrap();
            stream.read_exact(&mut status).await.unwrap();
            (&status == b"HTTP/1.1 200").then_some(())
        };
        eventually("it is taken", is_taken).await;
        assert_eq!(shop.event_fields(customer, "name").await, json!(["Seen"]));
    }
}
