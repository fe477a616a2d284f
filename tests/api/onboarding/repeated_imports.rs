//! What a later import of contacts does to the customers of an earlier one.

use serde_json::{Value, json};

use super::OnboardingFixture;

impl OnboardingFixture {
    async fn import(&self, text: &str, options: &str) -> Value {
        self.json(format!("customer import {} {options}", self.file("list.csv", text)).trim_end()).await
    }

    async fn traits(&self, id: &str) -> Value {
        self.json(&format!("customer get {id}")).await["traits"].take()
    }

    /// The topics that a customer may get, each as `TOPIC/CHANNEL`, according to the export of a list.
    async fn permitted(&self, id: &str) -> String {
        let path = self.file("members.csv", "");
        self.caller.run(&format!("segment export everyone {path}")).await;
        let rows = std::fs::read_to_string(path).unwrap().replace('"', "");
        rows.lines().find_map(|row| row.strip_prefix(&format!("{id},"))?.split(',').next()).unwrap().to_owned()
    }

    async fn undo(&self, import: &Value) {
        let words = ["suppression", "undo", import["name"].as_str().unwrap(), "--reason", "wrong", "--by", "sam"];
        assert!(self.node.command(&words).await.status.success());
    }
}

async fn start(documents: &str) -> OnboardingFixture {
    let shop = OnboardingFixture::start().await;
    let everyone = "{kind: Segment, id: everyone, rule: 'has(customer.traits.email) || has(customer.traits.phone)'}";
    shop.caller.apply(&format!("{everyone}\n---\n{documents}")).await;
    shop
}

#[tokio::test(flavor = "multi_thread")]
async fn a_no_covers_the_imports_topics_and_an_undo_takes_back_both_answers() {
    let shop = start("{kind: Topic, id: events, default: unsubscribed}").await;
    let file = |answer| format!("user id,email,newsletter\nada,ada@x.org,{answer}\nben,ben@x.org,{answer}");
    let yes = shop.import(&file("yes"), "--topic news --topic events --source checkout").await;
    for (id, name, properties) in [
        ("ada", "Consent Changed", json!({"purpose": "cookies", "status": "denied"})),
        ("ben", "Consent Changed", json!({"purpose": "personalised_marketing", "status": "granted"})),
        ("ben", "Subscription Changed", json!({"topic": "events", "status": "subscribed"})),
    ] {
        shop.event(
            json!({"customer_id": id, "name": name, "properties": properties, "timestamp": "2026-03-02T08:00:00Z"}),
        )
        .await;
    }
    let both = "events/email news/email";
    let first = shop.import(&file("no"), "--topic events").await;
    let second = shop.import(&file("false"), "--topic events").await;
    shop.undo(&first).await;
    assert_eq!([shop.permitted("ada").await, shop.permitted("ben").await], ["news/email", both]);
    shop.undo(&second).await;
    assert_eq!(shop.permitted("ada").await, both);
    shop.undo(&yes).await;
    assert_eq!([shop.permitted("ada").await, shop.permitted("ben").await], ["", "events/email"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn phone_numbers_keep_their_own_permission() {
    let shop = start("{kind: Channel, id: sms, type: sms}").await;
    let header = "Email,Accepts Email Marketing,Phone,Accepts SMS Marketing";
    shop.import(&format!("{header}\nada@x.org,yes,+12025550101,no"), "").await;
    let numbers = "Mobile,SMS opt-in\n+1 202 555 0101,yes\n+1 202 555 0102,yes\n+1 202 555 0103,no";
    assert_eq!(shop.import(numbers, "").await["created"], 2);
    assert_eq!(shop.import(numbers, "").await["unchanged"], 3);
    for (id, expected) in [("ada@x.org", "news/email"), ("+12025550102", "news/sms"), ("+12025550103", "")] {
        assert_eq!(shop.permitted(id).await, expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_topic_for_sms_follows_the_column_about_sms() {
    let file = "Email,Accepts Email Marketing,Phone,Accepts SMS Marketing\nada@x.org,yes,,no\n\
                ben@x.org,no,+12025550102,yes\ncy@x.org,yes,+12025550103,";
    for (topics, subscribers, expected) in
        [("--topic texts", 1, ["", "texts/sms", ""]), ("--topic texts --topic news", 2, ["news/sms", "", "news/sms"])]
    {
        let topic = "{kind: Topic, id: texts, default: unsubscribed, channels: [sms]}";
        let shop = start(&format!("{{kind: Channel, id: sms, type: sms}}\n---\n{topic}")).await;
        let import = shop.import(file, topics).await;
        assert_eq!(import["outcomes"]["subscribed"], subscribers, "{import}");
        let traits = json!({"phone": "+12025550101"});
        shop.event(json!({"customer_id": "ada@x.org", "type": "identify", "traits": traits})).await;
        for (id, expected) in ["ada@x.org", "ben@x.org", "cy@x.org"].into_iter().zip(expected) {
            let permitted = shop.permitted(id).await;
            let by_sms: Vec<_> = permitted.split(' ').filter(|pair| pair.ends_with("/sms")).collect();
            assert_eq!(by_sms.join(" "), expected, "{id} with {topics}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_later_import_keeps_ids_types_and_tags() {
    let shop = OnboardingFixture::start().await;
    let traits = json!({"email": "old@x.org", "points": "5", "joined": "03/24/2020"});
    shop.event(json!({"customer_id": "'7001", "type": "identify", "traits": traits})).await;
    let file = |tag: &str| {
        let rest = format!("yes,7,04/25/2021,85.5,11/30/1985,03/24,{tag}");
        format!(
            "Customer ID,Email,Newsletter,Points,Joined,Spent,Born,Birthday,Tags\n'7001,old@x.org,{rest}\n'7002,new@x.org,{rest}"
        )
    };
    assert_eq!(shop.import(&file("vip"), "").await["created"], 1);
    assert_eq!(shop.import(&file("webinar"), "--dry-run --map traits.tags=Tags").await["tags_removed"], 2);
    assert_eq!(shop.import(&file("webinar"), "").await["updated"], 2);
    shop.import("Email,Status,Tags,Updated At\nnew@x.org,active,older,2020-01-01", "").await;
    let expected = json!({"email": "new@x.org", "points": "7", "joined": "04/25/2021", "spent": 85.5,
        "born": "1985-11-30", "birthday": "--03-24", "tags": ["vip", "webinar", "older"]});
    assert_eq!(shop.traits("7002").await, expected);

    shop.caller.run("customer edit 7002 --remove-tag older").await;
    shop.import("Email,Status,Tags,Updated At\nnew@x.org,active,older,2020-01-01", "").await;
    assert_eq!(shop.traits("7002").await["tags"], json!(["vip", "webinar"]));
}

#[tokio::test(flavor = "multi_thread")]
async fn each_topic_of_customer_io_keeps_its_answer() {
    let shop = start("{kind: Topic, id: offers, default: subscribed}").await;
    let export = r#"id,cio_id,email,unsubscribed,cio_subscription_preferences
ada,a1,ada@x.org,false,"{""topics"":{""topic_1"":true,""topic_2"":false}}"
ben,b1,ben@x.org,false,"{""topics"":{""topic_1"":false,""topic_2"":true}}"
cem,c1,cem@x.org,true,"{""topics"":{""topic_1"":true,""topic_2"":true}}"
"#;
    let file = shop.file("people.csv", export);
    let question = shop.caller.try_run(&format!("customer import {file} --status subscribed")).await.unwrap_err();
    assert!(question.contains("--map 'topic.ID=cio_subscription_preferences.topics.topic_1'"), "{question}");
    assert!(shop.caller.try_run("customer get ada").await.is_err());

    let topics = "--map topic.news=cio_subscription_preferences.topics.topic_1 \
                  --map topic.offers=cio_subscription_preferences.topics.topic_2";
    let question = shop.caller.try_run(&format!("customer import {file} {topics}")).await.unwrap_err();
    assert!(question.contains("--status"), "an address alone is no consent: {question}");
    let import = shop.import(export, &format!("--status subscribed {topics}")).await;
    for (id, permitted) in [("ada", "news/email"), ("ben", "offers/email"), ("cem", "")] {
        assert_eq!(shop.permitted(id).await, permitted, "{id}");
    }

    assert!(shop.caller.try_run("suppression undo list.csv --reason wrong").await.unwrap_err().contains("nothing is"));
    shop.undo(&import).await;
    assert_eq!(shop.json("suppression list").await["suppressions"].as_array().map_or(0, Vec::len), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_column_about_one_topic_is_asked_about_and_read_as_its_header_says() {
    let shop = start("{kind: Topic, id: offers, default: subscribed}").await;
    for (command, text) in [
        ("customer import", "email,status,Offers\nada@x.org,subscribed,no"),
        ("customer import", "email,status,metadata\nada@x.org,subscribed,\"{\"\"offers\"\":false}\""),
        ("suppression import", "email,unsubscribed,Wants offers\nada@x.org,false,no"),
        ("suppression import", "email,unsubscribed,Topics\nada@x.org,false,none"),
    ] {
        let question = shop.caller.try_run(&format!("{command} {}", shop.file("a.csv", text))).await.unwrap_err();
        assert!(question.contains("may have opt-outs"), "{question}");
    }
    let file = "user id,email,exclude_from_offers\nada,ada@x.org,no\nben,ben@x.org,yes";
    shop.import(file, "--status subscribed --topic news --map topic.offers=exclude_from_offers").await;
    assert_eq!([shop.permitted("ada").await, shop.permitted("ben").await], ["news/email offers/email", "news/email"]);
}
