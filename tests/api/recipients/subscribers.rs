//! Who can claim a subscriber's address, and what a subscriber has agreed to.

use std::time::Duration;

use baton_local_cluster::{ElectionTimeouts, LocalClusterConfig};
use baton_model::slots::SlotTable;
use baton_wire::pb::v1 as pb;
use futures::future::join_all;
use jiff::SignedDuration;
use serde_json::{Value, json};
use tests::curl::{curl, public_address};
use tests::waiting::{eventually, now};

use super::fixture::{DeliveredMessage, RecipientFixture, SHARD_COUNT, consent, event, subscription, traits, unique};

pub(super) const FORM: &str = "---
{kind: Template, id: confirm, subject: Confirm, text: '{{ context.email }} {{ message.confirm_url }}'}
---
{kind: Journey, id: form, category: transactional, entry: {api: true}, steps: [
  {id: ask, message: {channel: email, template: confirm, confirm: {purpose: ads, topic: offers, form: true}}}]}
";

pub(super) const NEWSLETTER: &str = "
{kind: Template, id: news, subject: News, text: 'news {{ unsubscribe_url }}'}
---
{kind: Journey, id: news, category: marketing, topic: offers, purpose: ads, entry: {schedule: {at: now}},
  steps: [{id: send, message: {channel: email, template: news}}]}
";

const WEEKLY: &str = "---
{kind: Topic, id: weekly, default: unsubscribed}
---
{kind: Journey, id: weekly, category: marketing, topic: weekly, purpose: ads, entry: {event: weekly},
  steps: [{id: send, message: {channel: email, template: offer}}]}
";

/// The preference page's form, with `offers` ticked and `weekly` unticked.
const LEAVE_WEEKLY: &str = "wish=ticked&shown=weekly&shown=offers&topic=offers";

impl RecipientFixture {
    /// Returns the contact's result.
    pub async fn import_subscriber(&self, email: &str, id: &str) -> Value {
        let contacts = [json!({"email": email, "customer_id": id, "subscribed": true})];
        let request = json!({"contacts": contacts, "topics": ["offers"], "name": "list.csv", "by": "sam"});
        self.call("Contact/Import", &request).await["results"][0].take()
    }

    pub async fn submit_form(&self, email: &str) {
        let url = format!("http://{}/sign-up/offers", public_address(self.cluster.node(1).log()));
        let visitor = format!("x-forwarded-for: 2001:db8:{}::1", &unique()[3..]);
        assert_eq!(curl(&[&url, "-H", &visitor, "--data", &format!("email={email}")], b"").await.status, 200);
    }

    /// Submits the form, and confirms.
    pub async fn sign_up(&self, email: &str) {
        let earlier = self.received_so_far(email).len();
        self.submit_form(email).await;
        let request =
            eventually("the request to confirm", async || self.received_so_far(email).get(earlier).cloned()).await;
        self.confirm(&request).await;
    }

    /// Opens the confirmation link of a message, and confirms with a double click.
    async fn confirm(&self, request: &DeliveredMessage) {
        let page = self.follow(request, None).await;
        let form = format!("agreed={}", page.split_once("value=\"").unwrap().1.split('"').next().unwrap());
        join_all([(); 2].map(|()| self.follow(request, Some(&form)))).await;
    }

    async fn identity(&self, id: &str) -> Value {
        self.call("Customer/Get", &json!({"customer_id": id})).await["identity"].take()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_server_claims_an_address_and_only_from_a_provisional_customer() {
    let shop = RecipientFixture::start(FORM).await;
    let address = |id: &str| format!("{id}@example.org");
    let from_browser = |event| pb::Event { context_json: json!({"browser_key": true}).to_string(), ..event };
    let apart = ["browser", "sent", "unverified", "real"];
    for id in apart.into_iter().chain(["verified"]) {
        shop.import_subscriber(&address(id), "").await;
    }
    shop.code("sent", "code", &address("sent")).await;
    shop.ingest([event(&address("real"), "Logged In", &json!({}))]).await;
    shop.ingest([
        from_browser(traits("browser", &json!({"email": address("browser")}))),
        traits("browser", &json!({"email_verified": true})),
        traits("unverified", &json!({"email": address("unverified"), "email_verified": false})),
        from_browser(traits("unverified", &json!({"email_verified": true}))),
        traits("unverified", &json!({"email": address("unverified")})),
        traits("real", &json!({"email": address("real")})),
        traits("verified", &json!({"email": address("verified"), "email_verified": false})),
    ])
    .await;
    shop.ingest([traits("verified", &json!({"email_verified": true}))]).await;
    shop.until_merged(&address("verified"), "verified").await;
    assert_eq!(join_all(apart.map(|id| shop.identity(id))).await, ["unclaimed", "unclaimed", "unverified", "claimed"]);

    shop.ingest([consent("sent", "granted"), consent("sent", "denied")]).await;
    let has_opted_out =
        async || shop.customer(&address("sent")).await.filter(|it| it.permissions[0].purposes.is_empty());
    eventually("an opt-out needs no claim", has_opted_out).await;
    assert_eq!(shop.identity(&address("sent")).await, "provisional");
    for id in apart {
        assert_eq!(shop.erase(id).await.remaining_customers, [address(id)]);
        assert_eq!(shop.customer(&address(id)).await.unwrap().customer_id, address(id));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_proven_claim_absorbs_a_subscriber() {
    let confirm = "---
{kind: Journey, id: ask, category: transactional, entry: {event: Ask}, steps: [
  {id: ask, message: {channel: email, template: ask, confirm: {purpose: ads}}}]}
---
{kind: Template, id: ask, subject: Confirm, text: '{{ context.mark }} {{ message.confirm_url }}'}";
    let shop = RecipientFixture::start(&[FORM, confirm].concat()).await;
    let address = |id: &str| format!("{id}@example.org");
    let apart = ["stated", "moved", "late", "forged"];
    for id in apart.into_iter().chain(["confirmed", "imported"]) {
        shop.import_subscriber(&address(id), "").await;
    }
    let proof = json!({"purpose": "ads", "status": "granted", "source": "double opt-in by email", "address": address("forged")});
    let earlier = (now() - SignedDuration::from_hours(1)).to_string();
    shop.ingest([
        traits("stated", &json!({"email": address("stated")})),
        traits("moved", &json!({"email": "own@example.org", "email_verified": true})),
        traits("moved", &json!({"email": address("moved")})),
        traits("late", &json!({"email": address("late")})),
        pb::Event { timestamp: earlier, ..traits("late", &json!({"email_verified": true})) },
        traits("forged", &json!({"email": address("forged")})),
        event("forged", "Consent Changed", &proof),
        traits("confirmed", &json!({"email": address("confirmed")})),
    ])
    .await;
    let problem = shop.import_subscriber(&address("imported"), "imported").await["problem"].to_string();
    assert!(problem.contains("email_verified"), "{problem}");

    let request = shop.trigger("confirmed", "Ask").await.remove(0);
    shop.confirm(&request).await;
    shop.until_merged(&address("confirmed"), "confirmed").await;
    assert_eq!(shop.identity("confirmed").await, "proven");
    assert_eq!(join_all(apart.map(|id| shop.identity(id))).await, ["claimed"; 4]);
    let preview = shop.operator.run("customer merge --subscribers --dry-run").await;
    assert!(preview.contains("would merge 0 of 0"), "{preview}");
    for (id, proof) in [("forged", None), ("confirmed", Some("email"))] {
        assert_eq!(shop.customer(id).await.unwrap().consents[0].confirmed_on.as_deref(), proof);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sign_up_proves_nothing_about_the_account_that_has_its_address() {
    let shop = RecipientFixture::start(FORM).await;
    shop.ingest([traits("stranger", &json!({"email": "ada@example.org"}))]).await;
    shop.sign_up("ada@example.org").await;
    assert_eq!(shop.identity("stranger").await, "claimed");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_history_proves_a_claim_that_format_10_has_recorded() {
    let shop = RecipientFixture::with_settings("cluster.format_max = 10", FORM).await;
    for (id, is_verified) in [("ada", json!(true)), ("ben", Value::Null)] {
        let email = format!("{id}@example.org");
        shop.import_subscriber(&email, "").await;
        shop.ingest([traits(id, &json!({"email": email, "email_verified": is_verified}))]).await;
    }
    assert_eq!(shop.identity("ada").await, "claimed");
    shop.operator.run("customer merge --subscribers").await;
    shop.until_merged("ada@example.org", "ada").await;
    assert_eq!(shop.identity("ben@example.org").await, "provisional");
}

#[tokio::test(flavor = "multi_thread")]
async fn one_command_merges_the_pairs_that_are_certain() {
    let shop = RecipientFixture::with_settings("cluster.merge = 'paused'", FORM).await;
    for (mailbox, ids) in [("ada", &["ada"][..]), ("home", &["ben", "cleo"])] {
        let email = format!("{mailbox}@example.org");
        shop.import_subscriber(&email, "").await;
        shop.ingest(
            ids.iter().map(|id| traits(id, &json!({"email": email, "email_verified": true}))).collect::<Vec<_>>(),
        )
        .await;
    }

    let preview = shop.operator.run("customer merge --subscribers --dry-run").await;
    assert!(preview.contains("would merge 1 of 1") && preview.contains("`cleo` has proven"), "{preview}");
    assert_eq!(shop.identity("ada@example.org").await, "provisional");
    shop.operator.run("customer merge --subscribers").await;
    shop.until_merged("ada@example.org", "ada").await;
    assert_eq!(shop.erase("ben").await.remaining_customers, ["cleo", "home@example.org"]);
    shop.ingest([traits("ada-2", &json!({"email": "ada@example.org"}))]).await;
    shop.erase("ada").await;
    let problem = shop.import_subscriber("ada@example.org", "").await["problem"].to_string();
    assert!(problem.contains("was erased"), "the row must not go to the other account: {problem}");
    assert_eq!(shop.erase("cleo").await.erased_subscribers, ["home@example.org"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sign_up_is_about_email_can_be_repeated_and_is_erased_with_its_customer() {
    let shop = RecipientFixture::start(FORM).await;
    shop.ingest([traits("ada", &json!({"email": "ada@example.org", "phone": "+12025550101"}))]).await;
    shop.operator.run("suppression add +12025550101 --cause unsubscribe").await;
    for _ in 0..2 {
        shop.ingest([subscription("ada", "offers", "unsubscribed")]).await;
        shop.sign_up("ada@example.org").await;
    }
    let permissions = shop.customer("ada").await.unwrap().permissions;
    for (channel, copies) in [("email", 1), ("sms", 0)] {
        assert_eq!(shop.trigger("ada", &format!("offer-{channel}")).await.len(), copies);
        assert_eq!(permissions.iter().find(|it| it.channel == channel).unwrap().topics.len(), copies);
    }
    let pending = shop.call("Message/List", &json!({"journey": "form"})).await["messages"][0]["customer_id"].take();
    shop.erase("ada").await;
    assert_eq!(shop.customer(pending.as_str().unwrap()).await, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_person_who_has_only_signed_up_is_found_exported_and_erased_by_their_address() {
    let shop = RecipientFixture::start(FORM).await;
    shop.submit_form("ada@example.org").await;
    eventually("the request to confirm", async || shop.received_so_far("ada@example.org").pop()).await;
    let pending = shop.call("Message/List", &json!({"journey": "form"})).await["messages"][0]["customer_id"].take();
    let found = shop.operator.run("customer find Ada@example.org").await;
    assert_eq!(found.trim(), format!("{} (pending sign-up)", pending.as_str().unwrap()));
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("ada.json");
    shop.operator.run(&format!("customer export --address Ada@example.org {}", file.display())).await;
    assert!(std::fs::read_to_string(file).unwrap().contains("ada@example.org"));

    let erase = async |rest| shop.operator.try_run(&format!("customer erase --reason asked --address {rest}")).await;
    assert!(erase("ben@example.org").await.unwrap_err().contains("no customer has the address"));
    assert!(erase("Ada@example.org --dry-run").await.unwrap().contains("would erase 1 sign-up"));
    assert!(shop.customer(pending.as_str().unwrap()).await.is_some());

    assert!(erase("Ada@example.org").await.unwrap().contains("erased 1 sign-up"));
    for repeated in ["Ada@example.org", "Ada@example.org --suppress"] {
        erase(repeated).await.unwrap();
    }
    assert_eq!(shop.customer(pending.as_str().unwrap()).await, None);
    shop.join("ada").await;
    assert!(shop.trigger("ada", "offer-email").await.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn past_orders_and_recorded_choices_leave_a_subscriber_provisional() {
    let shop = RecipientFixture::start(FORM).await;
    let address = "ada@example.org";
    shop.import_subscriber(address, "").await;
    let timestamp = (now() - SignedDuration::from_hours(72)).to_string();
    let order = pb::Event { timestamp, historical: true, ..event(address, "Order Completed", &json!({})) };
    shop.ingest([order, consent(address, "granted")]).await;
    shop.ingest([traits("ada", &json!({"email": address, "email_verified": "t"}))]).await;
    shop.until_merged(address, "ada").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_opt_out_reaches_a_subscriber_whom_a_helpdesk_or_a_guest_checkout_has_taken() {
    let shop = RecipientFixture::start(FORM).await;
    for address in ["ada@example.org", "ben@example.org"] {
        shop.import_subscriber(address, "").await;
    }
    shop.ingest([
        event("ada@example.org", "Ticket Opened", &json!({"ticket_id": 1})),
        traits("guest-1", &json!({"email": "ben@example.org", "email_verified": true})),
    ])
    .await;
    shop.until_merged("ben@example.org", "guest-1").await;
    for account in ["ada", "ben"] {
        let address = format!("{account}@example.org");
        shop.ingest([traits(account, &json!({"email": address})), subscription(account, "*", "unsubscribed")]).await;
        let has_opted_out = async || shop.customer(&address).await.filter(|it| it.permissions[0].purposes.is_empty());
        eventually("the subscriber has the opt-out", has_opted_out).await;
    }
    let preview = shop.operator.run("customer merge --subscribers --dry-run").await;
    assert!(preview.contains("a service has used both ids"), "{preview}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_existing_id_that_takes_the_address_of_a_contact_counts_as_updated() {
    let shop = RecipientFixture::start("").await;
    let import = async |id: &str| {
        let verified = json!({"email_verified": true}).to_string();
        let contacts = [json!({"email": "ada@example.org", "customer_id": id, "traits_json": verified})];
        let request = json!({"contacts": contacts, "name": "list.csv", "by": "sam"});
        shop.call("Contact/Import", &request).await["results"][0]["change"].take()
    };
    import("").await;
    shop.ingest([event("7001", "Ordered", &json!({}))]).await;
    assert_eq!(import("7001").await, "CONTACT_CHANGE_UPDATED");
    shop.until_merged("ada@example.org", "7001").await;
    assert_eq!(import("7001").await, "CONTACT_CHANGE_UNCHANGED");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_with_ids_is_compared_with_the_subscriber_whom_it_merges() {
    let shop = RecipientFixture::start(FORM).await;
    let import = async |name: &str, id: &str, traits: Value| {
        let contact = json!({"email": "ada@example.org", "customer_id": id, "subscribed": true,
            "traits_json": traits.to_string()});
        let request = json!({"contacts": [contact], "topics": ["offers"], "name": name, "add_tags": true, "by": "sam"});
        shop.call("Contact/Import", &request).await["results"][0].take()
    };
    shop.operator.apply("{kind: Segment, id: readers, rule: {consent: ads}}").await;
    import("list.csv", "", json!({"tags": ["vip"], "phone": "+12025550101"})).await;
    let result =
        import("shop.csv", "7001", json!({"tags": ["coffee"], "phone": "+12025550199", "email_verified": true})).await;
    assert_eq!([&result["change"], &result["customer_id"]], ["CONTACT_CHANGE_UPDATED", "7001"]);
    shop.until_merged("ada@example.org", "7001").await;
    let undone = shop.operator.try_run("suppression undo shop.csv --reason wrong").await;
    assert!(undone.unwrap_err().contains("nothing is from the import"));
    let merged = shop.call("Customer/Get", &json!({"customer_id": "7001"})).await;
    assert_eq!(
        merged["traits"],
        json!({"email": "ada@example.org", "email_verified": true, "phone": "+12025550101", "tags": ["vip", "coffee"]})
    );
    assert_eq!(shop.trigger("7001", "offer-email").await.len(), 1, "the earlier consent stays");

    let history = shop.call("Insight/GetSegmentHistory", &json!({"segment": "readers", "days": 2})).await;
    let total =
        |name: &str| -> u64 { history["days"].as_array().unwrap().iter().filter_map(|day| day[name].as_u64()).sum() };
    assert_eq!([total("entered"), total("left")], [1, 0], "{history}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pending_sign_up_is_no_customer_and_a_supplement_keeps_a_confirmed_one() {
    let mut shop = RecipientFixture::start(FORM).await;
    shop.operator.apply("{kind: Segment, id: everyone, rule: 'true'}").await;
    let backups = tempfile::tempdir().unwrap();
    let backups = backups.path().display();
    shop.operator.run(&format!("backup {backups}")).await;
    shop.sign_up("ada@example.org").await;
    assert_eq!(shop.call("Journey/Stats", &json!({})).await["customers"], 1);
    let members = shop.call("Customer/ListMembers", &json!({"segment": "everyone"})).await;
    let listed = shop.operator.run("customer list").await;
    assert!(!format!("{members} {listed}").contains("baton-sign-up"), "{members} {listed}");

    shop.operator.run(&format!("backup {backups} --supplement")).await;
    shop.replace(2).await;
    shop.operator.restore(&backups.to_string()).await;
    let has_address = async || shop.operator.try_run("customer find ada@example.org").await.ok();
    eventually("the subscriber has their address", has_address).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_opt_out_by_event_applies_under_a_new_id_after_an_erasure() {
    let shop = RecipientFixture::start(FORM).await;
    let statement = |kind: &str, id: &str, is_wanted: bool| match kind {
        "ada" => consent(id, if is_wanted { "granted" } else { "denied" }),
        _ => subscription(id, "offers", if is_wanted { "subscribed" } else { "unsubscribed" }),
    };
    for id in ["ada", "ben"] {
        let email = format!("{id}@example.org");
        let new_id = format!("shop-{id}");
        shop.join(id).await;
        shop.ingest([statement(id, id, false)]).await;
        shop.erase(id).await;
        shop.ingest([traits(&new_id, &json!({"email": email}))]).await;
        shop.import_subscriber(&email, &new_id).await;
        shop.ingest([consent(&new_id, "granted"), statement(id, &new_id, true)]).await;
        assert_eq!(shop.trigger(&new_id, "offer-email").await.len(), 0, "{id} has not proven the address");
        shop.ingest([traits(&new_id, &json!({"email_verified": true})), statement(id, &new_id, true)]).await;
        assert_eq!(shop.trigger(&new_id, "offer-email").await.len(), 1, "{id} has returned");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_owner_of_an_address_reverses_its_opt_out() {
    let shop = RecipientFixture::start(FORM).await;
    shop.join("ada").await;
    let to_typo = shop.trigger("ada", "offer-email").await.remove(0);
    shop.ingest([traits("ada", &json!({"email": "ann@example.org"}))]).await;
    shop.operator.run("suppression add ann@example.org --cause unsubscribe").await;
    shop.follow(&to_typo, Some("wish=ticked&shown=offers&topic=offers")).await;
    assert_eq!(shop.trigger("ada", "offer-email").await.len(), 0, "the link went to a former address");

    let unverified = traits("other", &json!({"email": "ann@example.org", "email_verified": false}));
    let warnings =
        shop.ingest([unverified, consent("other", "granted"), subscription("other", "offers", "subscribed")]);
    assert_eq!(warnings.await, ["opt_out_kept"]);
    assert_eq!(shop.trigger("other", "offer-email").await.len(), 0, "the address is not verified");

    let earlier = pb::Event { timestamp: "2020-01-01T00:00:00Z".to_owned(), ..consent("other", "denied") };
    assert_eq!(shop.ingest([earlier]).await, ["opt_in_kept"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_opt_out_spares_a_subscriber_who_took_over_a_former_address() {
    let shop = RecipientFixture::start(FORM).await;
    shop.sign_up("own@example.org").await;
    let emails = ["typo@example.org", "own@example.org", "jon@example.org"];
    shop.ingest(emails.map(|email| traits("jon", &json!({"email": email})))).await;
    shop.sign_up("typo@example.org").await;
    shop.ingest([subscription("jon", "offers", "unsubscribed")]).await;
    let gets_offers = async |id| !shop.trigger(id, "offer-email").await.is_empty();
    eventually("Jon's subscription ends", async || (!gets_offers("own@example.org").await).then_some(())).await;
    assert!(gets_offers("typo@example.org").await);
}

/// Subscribes ada@example.org to `weekly`, and returns an offer that the account `ada` got at the same address.
async fn offer_to_a_subscribers_account(shop: &RecipientFixture) -> DeliveredMessage {
    let contacts = [json!({"email": "ada@example.org", "subscribed": true})];
    let request = json!({"contacts": contacts, "topics": ["weekly"], "name": "list.csv", "by": "sam"});
    shop.call("Contact/Import", &request).await;
    shop.join("ada").await;
    assert_eq!(shop.trigger("ada@example.org", "weekly").await.len(), 1);
    shop.trigger("ada", "offer-email").await.remove(0)
}

#[tokio::test(flavor = "multi_thread")]
async fn an_accounts_link_can_end_the_subscription_of_its_address() {
    let shop = RecipientFixture::start(WEEKLY).await;
    let offer = offer_to_a_subscribers_account(&shop).await;
    let page = shop.follow(&offer, None).await;
    assert!(page.contains("value=\"weekly\" checked"), "{page}");
    shop.follow(&offer, Some(LEAVE_WEEKLY)).await;
    assert!(shop.trigger("ada@example.org", "weekly").await.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn an_accounts_link_ends_the_subscription_of_its_address_while_another_shard_is_unavailable() {
    let config = LocalClusterConfig {
        late_nodes: 1,
        elections: Some(ElectionTimeouts::RELAXED),
        ..LocalClusterConfig::new(tests::binary::baton(), 4)
    };
    let mut shop = RecipientFixture::with_config(config, "", WEEKLY).await;
    shop.operator.until_settled().await;
    let offer = offer_to_a_subscribers_account(&shop).await;

    // Only this shard has replicas on both nodes that fail.
    let own = SlotTable::initial(SHARD_COUNT).shard_of(&"ada".parse().unwrap());
    let other = (own.0 + 1) % SHARD_COUNT;
    shop.cluster.node_mut(4).start().unwrap();
    let command = format!("cluster move {other} --from 1 --to 4 --wait");
    eventually("the move", async || shop.operator.try_run(&command).await.ok()).await;
    for number in [3, 4] {
        shop.cluster.node_mut(number).kill().await.unwrap();
    }
    let is_saved = async || (shop.try_follow(&offer, Some(LEAVE_WEEKLY)).await.status == 200).then_some(());
    eventually("the other shards have leaders", is_saved).await;

    shop.cluster.node_mut(3).start().unwrap();
    shop.cluster.node_mut(3).wait_until_ready(Duration::from_mins(1)).await.unwrap();
    assert!(shop.trigger("ada@example.org", "weekly").await.is_empty());
}
