//! Contacts who are added, edited, tagged and listed one at a time.

use futures::future::join_all;
use serde_json::{Value, json};
use tests::waiting::eventually;

use super::{OnboardingFixture, recipients};

impl OnboardingFixture {
    /// Lists customers as `id status`, sorted.
    async fn statuses(&self, filters: &str) -> Vec<String> {
        let listed = self.json(format!("customer list {filters}").trim_end()).await;
        let line = |found: &Value| {
            let id = found["customer_id"].as_str().unwrap().replace("@x.org", "");
            format!("{id} {}", found["email_status"]["state"].as_str().unwrap())
        };
        let mut lines: Vec<_> = listed["customers"].as_array().unwrap().iter().map(line).collect();
        lines.sort();
        lines
    }

    async fn traits_of(&self, customer: &str) -> Value {
        self.json(&format!("customer get {customer}")).await["traits"].take()
    }

    /// Calls `UpdateContact`, and returns the status and the body of the response.
    async fn update_contact(&self, customer: &str, request_id: &str, mut request: Value) -> (u16, String) {
        request["customer_id"] = customer.into();
        request["request_id"] = request_id.into();
        request["by"] = "Mara".into();
        let reply = self.caller.post("/baton.v1.CustomerService/UpdateContact", &request.to_string()).await;
        (reply.status, reply.body)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn adding_and_editing_by_hand_reverses_no_opt_out() {
    let shop = OnboardingFixture::start().await;
    let run = async |command: &str| shop.caller.run(command).await;
    let list = "email,reason\nleft@x.org,unsubscribed\nspam@x.org,complaint\nspam@x.org,bounce\ngone@x.org,bounce";
    run(&format!("suppression import {}", shop.file("list.csv", list))).await;
    run("event send nobody --trait plan=pro").await;
    for id in ["one", "two"] {
        run(&format!("event send {id} --trait email=home@x.org")).await;
    }
    for name in ["ada", "moved", "erased"] {
        let added = run(&format!("customer add {name}@x.org --subscribed --source till --tag VIP,green")).await;
        assert_eq!(added, format!("added {name}@x.org"));
    }
    for name in ["left", "spam", "gone"] {
        assert!(run(&format!("customer add {name}@x.org --subscribed")).await.contains("still applies"), "{name}");
        run(&format!("customer edit {name}@x.org --trait first_name=X --add-tag VIP")).await;
    }
    run("customer add quiet@x.org").await;
    assert_eq!(shop.update_contact("moved@x.org", "1", json!({"unsubscribe": "news", "reason": "asked"})).await.0, 200);
    run("customer correct moved@x.org new@x.org --reason typo").await;
    run("customer erase erased@x.org --reason asked").await;

    // A known, shared or former address gets neither traits nor consent.
    for address in ["Quiet@x.org", "home@x.org", "moved@x.org", "new@x.org"] {
        let output = run(&format!("customer add {address} --subscribed --tag intruder")).await;
        assert!(output.contains("nothing has changed"), "{address}: {output}");
    }
    for command in ["customer add erased@x.org --subscribed", "customer edit erased@x.org --add-tag VIP"] {
        assert!(shop.caller.try_run(command).await.is_err(), "{command}");
    }

    let all = [
        "ada subscribed",
        "gone bounced",
        "left unsubscribed",
        "moved unsubscribed",
        "nobody no_address",
        "one not_subscribed",
        "quiet not_subscribed",
        "spam complained",
        "two not_subscribed",
    ];
    assert_eq!(shop.statuses("").await, all);
    assert_eq!(shop.statuses("--tag vip --status unsubscribed").await, ["left unsubscribed", "moved unsubscribed"]);
    assert_eq!(shop.statuses("--segment readers").await, ["ada subscribed"]);
    assert_eq!(shop.statuses("--tag intruder").await, [""; 0]);
    let ada = shop.json("customer list ada").await["customers"][0].take();
    let found = json!([ada["tags"], ada["email_status"]["time"], ada["email_status"]["source"]]);
    assert_eq!(found, json!([["VIP", "green"], "2026-03-02T09:00:00Z", "till"]));

    let audit = run("cluster audit").await;
    assert!(audit.contains("by hand") && audit.contains("imported") && !audit.contains("exported"), "{audit}");
    assert_eq!(shop.sent_by("03T09:00").await, [Value::Null; 0], "adding a customer starts no journey");
    assert_eq!(recipients(&shop.newsletter("hello").await), ["ada@x.org"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_by_status_continues_after_its_last_match() {
    let shop = OnboardingFixture::start().await;
    let contacts: Vec<_> =
        (0..120).map(|number| json!({"email": format!("{number}@x.org"), "subscribed": number % 3 == 0})).collect();
    let import = json!({"contacts": contacts, "name": "list.csv", "by": "Mara"});
    assert_eq!(shop.caller.post("/baton.v1.ContactService/Import", &import.to_string()).await.status, 200);
    let mut request = json!({"email_status": "subscribed", "page_size": 2});
    let mut found = 0;
    loop {
        let page = shop.caller.post("/baton.v1.CustomerService/Search", &request.to_string()).await.json();
        let count = page["customers"].as_array().map_or(0, Vec::len);
        assert!(count <= 2, "{page}");
        found += count;
        request["page_token"] = page["next_page_token"].clone();
        if page["next_page_token"].as_str().is_none_or(str::is_empty) {
            assert_eq!((found, page["searched_count"].to_string().trim_matches('"')), (40, "120"));
            break;
        }
    }
    for wrong in [json!({"email_status": "happy"}), json!({"email_status": "bounced", "messages": {}})] {
        assert_eq!(
            shop.caller.post("/baton.v1.CustomerService/Search", &wrong.to_string()).await.status,
            400,
            "{wrong}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn edits_are_checked_and_audited_and_concurrent_tags_add_up() {
    let shop = OnboardingFixture::start().await;
    let run = async |command: &str| shop.caller.run(command).await;
    shop.caller.apply("{kind: Segment, id: vips, rule: \"'VIP' in customer.traits.tags\"}").await;
    run("event send ada --trait email=ada@x.org --trait phone=030-901820 --trait country=DE --trait tea=Sencha").await;
    let traits = |traits: Value| json!({"traits_json": traits.to_string()});
    for (edit, advice) in [
        (json!({}), "is empty"),
        (traits(json!({"email": "eve@x.org"})), "correct the email address"),
        (traits(json!({"email_verified": true})), "verifies addresses"),
        (traits(json!({"tags": []})), "add or remove tags"),
        (traits(json!({"country": "FR"})), "country of the phone number"),
        (traits(json!({"timezone": "Berlin time"})), "Europe/Berlin"),
        (json!({"add_tags": [" "]}), "1 to 100 characters"),
        (json!({"add_tags": ["a"], "remove_tags": ["a"]}), "both added and removed"),
    ] {
        let (status, body) = shop.update_contact("ada", "wrong", json!({"edit": edit})).await;
        assert!(status == 400 && body.contains(advice), "{edit}: {status} {body}");
    }

    let tags: Vec<_> = (10..30).map(|number| format!("t{number}")).collect();
    let tag = async |id: &str, tag: &str| shop.update_contact("ada", id, json!({"edit": {"add_tags": [tag]}})).await.0;
    let import = async |tag: &String| {
        let contact = json!({"email": "ada@x.org", "traits_json": json!({"tags": [tag]}).to_string()});
        let request = json!({"contacts": [contact], "name": tag, "by": "Sam", "add_tags": true});
        shop.caller.post("/baton.v1.ContactService/Import", &request.to_string()).await.status
    };
    let edits = join_all(tags[..10].iter().map(|name| tag(name, name)));
    let imports = join_all(tags[10..].iter().map(import));
    assert_eq!(tokio::join!(edits, imports), (vec![200; 10], vec![200; 10]));
    assert_eq!(shop.traits_of("ada").await["tags"].as_array().unwrap().len(), tags.len());

    // A late repetition does not bring back a tag that was removed since.
    run(&format!("customer edit ada --remove-tag {} --add-tag VIP --trait tea=null", tags.join(","))).await;
    assert_eq!(tag("t10", "t10").await, 200);
    run("event send alias --trait plan=pro").await;
    run("customer merge alias ada --reason same").await;
    let is_merged = async || (shop.json("customer get alias").await["customer_id"] == "ada").then_some(());
    eventually("the merge has finished", is_merged).await;
    run("customer edit alias --trait illness=hayfever --add-tag secret").await;
    let ada = shop.traits_of("ada").await;
    assert_eq!(json!([ada["tags"], ada["tea"], ada["illness"]]), json!([["VIP", "secret"], null, "hayfever"]));
    assert_eq!(shop.statuses("--segment vips").await, ["ada not_subscribed"]);

    let audit = run("cluster audit -o json").await;
    assert!(audit.contains("customer edit") && audit.contains("changed illness; added 1 tag"), "{audit}");
    assert!(!audit.contains("hayfever") && !audit.contains("secret") && !audit.contains("timezone"), "{audit}");

    run("customer edit ada --trait renewal=2027-03-24 --trait birthday=--03-24").await;
    for name in ["renewal", "birthday"] {
        let refusal = shop.caller.try_run(&format!("customer edit ada --trait {name}=01/20")).await.unwrap_err();
        assert!(refusal.contains(&format!("`{name}` is a date")), "{refusal}");
    }
}
