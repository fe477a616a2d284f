//! The report of a broadcast in the API, the CLI and the console, and what Home makes of it.

use serde_json::{Value, json};
use tests::curl::curl;
use tests::events::{identify, track};

use super::{CampaignFixture, NOW, consent, journey, note};
use crate::harness::accepted;

impl CampaignFixture {
    async fn add(&self, addresses: &[&str]) {
        let events = addresses.iter().flat_map(|email| {
            let id = email.split('@').next().unwrap();
            [identify(id, "joined", &json!({"email": email, "name": id})), consent(id)]
        });
        accepted(self.node.connection(), events.collect()).await;
    }

    /// Reports an outcome, with its options, for a customer's message of a journey.
    async fn report(&self, customer: &str, journey: &str, outcome: &str) {
        let listed = self.json(&format!("message list --customer {customer} --journey {journey}")).await;
        let id = listed["messages"][0]["id"].as_str().unwrap();
        self.caller.run(&format!("message report {customer} {id} {outcome}")).await;
    }

    pub(super) async fn json(&self, command: &str) -> Value {
        self.caller.run(&format!("{command} -o json")).await.parse().unwrap()
    }

    pub(super) async fn words(&self, command: &str) -> String {
        self.caller.run(command).await.split_whitespace().collect::<Vec<_>>().join(" ")
    }

    async fn html(&self, page: &str) -> String {
        let response = curl(&[&format!("http://{}/console/{page}", self.node.http())], b"").await;
        assert_eq!(response.status, 200, "{page}: {}", response.body);
        response.body
    }

    /// The text of a console page, with single spaces.
    pub(super) async fn page(&self, page: &str) -> String {
        let html = self.html(page).await;
        let texts = html.split('<').filter_map(|element| Some(element.split_once('>')?.1));
        texts.flat_map(str::split_whitespace).collect::<Vec<_>>().join(" ")
    }

    /// Makes the draft for the recipients who did not open `news`, publishes it, and returns who has it by `time`.
    async fn send_again(&self, name: &str, options: &str, time: &str) -> Vec<String> {
        let report = self.html("journey?id=news").await;
        let token = report.split_once(r#"name="token" value=""#).unwrap().1.split('"').next().unwrap();
        let form = format!("token={token}&kind=Broadcast&original=news&again=1&name={name}&subject=Again{options}");
        let url = format!("http://{}/console/create", self.node.http());
        assert_eq!(curl(&[&url, "--data", &form], b"").await.status, 303);
        let request = json!({"name": format!("Broadcast/{name}")}).to_string();
        let draft = self.caller.post("/baton.v1.DraftService/Get", &request).await.json();
        let texts: Vec<_> = draft["files"].as_array().unwrap().iter().map(|it| it["text"].as_str().unwrap()).collect();
        assert!(texts[1].contains("Again"), "{texts:?}");
        self.apply(&texts.join("\n---\n").replace("T09:00", "now")).await;
        self.sent_by(time).await;
        let recipients = self.json(&format!("broadcast report {name}")).await["figures"]["recipient_ids"].take();
        serde_json::from_value(recipients).unwrap()
    }
}

#[track_caller]
pub(super) fn assert_shows(text: &str, expected: &[&str]) {
    for part in expected {
        assert!(text.contains(part), "`{part}` is not in: {text}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn opens_by_people_and_by_machines_are_counted_apart() {
    let mut shop = CampaignFixture::start().await;
    shop.add(&["ada@gmail.com", "bob@gmail.com", "cy@icloud.com", "dan@example.org", "eve@hotmail.com"]).await;
    let goal = "goal: {status: opened, within: 1d}";
    shop.apply(&journey("news", &format!("{NOW}, {goal}"))).await;
    shop.sent_by("02T10:00").await;
    // The email stays with the provider that it went to.
    shop.caller.run("event send ada --trait email=ada@gmx.de").await;
    for customer in ["ada", "cy"] {
        shop.report(customer, "news", "opened --machine").await;
    }
    shop.crash().await;
    shop.report("ada", "news", "opened").await;
    shop.report("bob", "news", "clicked --detail https://shop.example/tea?for=bob").await;
    shop.report("bob", "news", "opened --machine").await;
    shop.report("cy", "news", "clicked --machine --detail https://shop.example/tea").await;
    shop.report("eve", "news", "bounced").await;

    assert_shows(
        &shop.words("broadcast report news").await,
        &[
            "not bounced 4 5 80.00%",
            "opened by people 2 4 50.00%",
            "opened by machines 1 4 25.00%",
            "clicked 1 4 25.00%",
            "clicked by machines 1 4 25.00%",
            "https://shop.example/tea 1",
            "gmail 2 100.00% 0.00% 50.00% 0.00% 0.00% icloud 1 0.00% 100.00%",
            "outlook 1 0.00% 0.00% 0.00% 100.00% (high) 0.00% other 1",
        ],
    );
    assert_eq!(shop.json("broadcast report news").await["figures"]["goals"], 2);
    assert_shows(&shop.words("journey stats news --by mailbox-provider").await, &["news at icloud - 1"]);
    assert_shows(
        &shop.page("journey?id=news").await,
        &[
            "Opened 50.0 % 2 people, without machines",
            "1 by machines only",
            "1 person, without 1 by machines",
            "1 did not open",
            "Outlook, Hotmail: above the safe rate, with 1 bounce.",
        ],
    );
    assert_eq!(shop.send_again("unopened", "", "02T11:00").await, ["dan"]);
    assert_eq!(shop.send_again("unread", "&machines=1", "02T12:00").await, ["cy", "dan"]);
    assert_shows(
        &shop.refusal("{kind: Channel, id: email, type: email, ignore_machines: false}").await,
        &["remove this field"],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn home_counts_the_subscribers_who_can_get_email() {
    let shop = CampaignFixture::start().await;
    shop.apply("{kind: Segment, id: subscribers, rule: {consent: ads}}").await;
    shop.add(&["ada@example.org", "bob@example.org", "cy@example.org"]).await;
    shop.caller.run("suppression add bob@example.org").await;
    assert_shows(&shop.page("overview").await, &["2 can get email", "The list has 3 members"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn unsent_messages_have_their_exact_cause_and_stay_on_home_until_they_are_retried() {
    let shop = CampaignFixture::start().await;
    shop.add(&["ada@example.org", "bob@example.org", "cy@example.org", "dan@example.org"]).await;
    shop.join("eve", json!({})).await;
    shop.apply(&journey("first", NOW)).await;
    shop.sent_by("02T10:00").await;
    assert_shows(&shop.page("overview").await, &["Nothing is waiting", "Messages sent Set up revenue 5"]);
    assert_shows(&shop.page("journey?id=first").await, &["Opened Not tracked", "Clicked Not tracked"]);
    shop.report("ada", "first", "bounced").await;
    shop.report("bob", "first", "complained").await;
    // Only the suppression list knows about this bounce.
    shop.caller.run("suppression add cy@example.org --cause bounce --reason imported").await;

    shop.apply(&[note("Hello {{ customer.name }}"), journey("news", NOW)].join("\n---\n")).await;
    shop.sent_by("02T11:00").await;
    assert_shows(&shop.words("broadcast report news").await, &["bounced_before 2 complained_before 1 render 1"]);
    assert_shows(&shop.page("journey?id=news").await, &["Not sent to 4 people", "bounced before", "Fix and retry"]);
    assert_shows(&shop.page("overview").await, &["Home 1", "1 message failed news · a value is missing"]);

    // A retry that fails again is still one message.
    for (traits, expected) in [("plan=pro", "finished 1 0 4 0"), ("name=Eve", "finished 2 0 3 0")] {
        shop.caller.run(&format!("event send eve --trait {traits}")).await;
        shop.caller.run("message retry --journey news --state render_error").await;
        shop.sent_by("02T11:00").await;
        assert_shows(&shop.words("broadcast list news").await, &[expected]);
    }
    assert_shows(&shop.page("overview").await, &["Nothing is waiting"]);
    assert_shows(&shop.words("journey stats news").await, &["not sent suppression_list 3", "not sent render 2"]);

    let id = shop.json("message list --customer dan --journey news").await["messages"][0]["id"].take();
    shop.caller.run(&format!("message resend dan {} --reason lost", id.as_str().unwrap())).await;
    shop.sent_by("02T11:01").await;
    assert_shows(&shop.words("broadcast list news").await, &["finished 3 0 3 0"]);
    assert_shows(&shop.page("journey?id=news").await, &["Sent to 2 of 5 customers"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_broadcast_is_compared_with_earlier_ones_once_its_window_has_closed() {
    let shop = CampaignFixture::start().await;
    let addresses: Vec<_> = (0..25).map(|number| format!("c{number}@example.org")).collect();
    shop.add(&addresses.iter().map(String::as_str).collect::<Vec<_>>()).await;
    shop.apply("{kind: Revenue, id: default, event: Paid, value: event.properties.total, currency: EUR}").await;
    for (day, buyers) in [(3, 4), (5, 5), (7, 6), (9, 20)] {
        let fields =
            format!("entry: {{schedule: {{at: '2026-03-0{day}T08:00:00Z'}}}}, goal: {{revenue: true, within: 1d}}");
        shop.apply(&journey(&format!("issue-{day}"), &fields)).await;
        shop.sent_by(&format!("0{day}T09:00")).await;
        let order = |number| track(&format!("c{number}"), &format!("paid-{day}"), "Paid", &json!({"total": 10}));
        accepted(shop.node.connection(), (0..buyers).map(order).collect()).await;
    }
    let third = shop.words("broadcast report issue-7").await;
    assert_shows(&third, &["orders 6 25 24.00% - revenue"]);
    let open = shop.words("broadcast report issue-9").await;
    assert_shows(&open, &["orders 20 25 80.00% 20.00% revenue", "comparisons follow 1 day after"]);

    shop.sent_by("10T09:00").await;
    let closed = shop.words("broadcast report issue-9").await;
    assert_shows(&closed, &["orders 20 25 80.00% 20.00% higher revenue 200.00 EUR 25 8.00 EUR 2.00 EUR higher"]);
    assert_shows(
        &shop.page("journey?id=issue-9").await,
        &["Orders ↑ Higher 80.0 % usually 20.0 %", "€8.00 per email, usually €2.00", "your 3 email broadcasts"],
    );
    assert_shows(&shop.page("broadcasts").await, &["issue-9 Mon 9 March 2026 finished 25 – – 20 €200 issue-7"]);
    assert_shows(&shop.page("overview").await, &["from 35 orders", "Broadcasts €350", "All campaigns 100 35 €350"]);
    assert_shows(&shop.page("overview?period=week").await, &["€310 ↑ 675 % €40.00 in the 7 days before"]);
    assert_shows(&shop.page("overview?period=month").await, &["€0 in the 28 days before", "No campaign has sent"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn home_and_the_report_say_what_they_leave_out() {
    let shop = CampaignFixture::start().await;
    shop.add(&["ada@example.org", "bob@example.org"]).await;
    let mut documents = vec!["{kind: Segment, id: readers, rule: 'has(customer.traits.email)'}".to_owned()];
    documents.extend((1..=5).map(|number| journey(&format!("sent-{number}"), NOW)));
    let members = "{segment: readers}";
    let some = "{all: [{segment: readers}, {not: {message: {journey: sent-1, status: opened}}}]}";
    for (day, audience) in [(3, members), (4, some), (5, members), (6, members)] {
        let entry = format!("entry: {{schedule: {{at: '2026-03-0{day}T08:00:00Z', audience: {audience}}}}}");
        documents.push(journey(&format!("issue-{day}"), &entry));
    }
    shop.apply(&documents.join("\n---\n")).await;
    shop.sent_by("02T10:00").await;
    assert_shows(&shop.page("overview").await, &["Others 2 All campaigns 10", "Coming up See more"]);
    assert_shows(&shop.page("journey?id=issue-3").await, &["Goes out to readers"]);
    assert_shows(&shop.page("journey?id=issue-4").await, &["Goes out to a part of readers"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_report_has_variants_and_offers_steps_and_a_roll_out_only_where_they_help() {
    let shop = CampaignFixture::start().await;
    shop.add(&["ada@example.org", "bob@example.org"]).await;
    let test = "steps: [{id: test, split: {experiment: subject, variants: [{id: a, weight: 0.5, then: send}, \
                {id: b, weight: 0.5, then: send}]}}, ";
    let fields = "entry: {schedule: {at: '2026-03-03T08:00:00Z'}}, goal: {event: Paid, within: 1d}";
    let delayed = journey("later", NOW).replace("steps: [", "steps: [{id: wait, delay: {for: 9d}}, ");
    let other = journey("welcome", "entry: {event: Joined}");
    shop.apply(&[journey("news", fields).replace("steps: [", test), delayed, other].join("\n---\n")).await;
    assert_shows(&shop.page("journey?id=news").await, &["Report Messages Setup", "Goes out on Tuesday 3", "Roll out"]);
    assert_shows(&shop.page("overview").await, &["Mar 3 news Tuesday, 08:00 UTC scheduled"]);
    assert_shows(&shop.page("journey?id=later&view=picture").await, &["Report Steps Messages", "Show as a list"]);
    assert!(!shop.page("edit?draft=Broadcast/news").await.contains("Steps"));

    shop.sent_by("03T09:00").await;
    let finished = shop.page("journey?id=news&step=send").await;
    assert!(finished.contains("All variants Variant a Variant b") && !finished.contains("Roll out"), "{finished}");
    let mut sent = 0;
    for variant in ["a", "b"] {
        let report = shop.json(&format!("broadcast report news --variant test {variant}")).await;
        sent += report["figures"]["sent"].as_u64().unwrap_or(0);
    }
    assert_eq!(sent, 2);
    for (arguments, error) in [("nothing", "does not exist"), ("welcome", "is not a broadcast")] {
        assert_shows(&shop.caller.try_run(&format!("broadcast report {arguments}")).await.unwrap_err(), &[error]);
    }
}
