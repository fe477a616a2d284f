//! A subscriber and an account with the same address, each opt-out route under the account's id, and what happens next.
//! Judged by the copies of a newsletter that each mailbox gets. Unlike `tests/model`, this test merges no subscribers.

use std::collections::BTreeMap;

use futures::{StreamExt, stream};
use serde_json::json;
use tests::waiting::eventually;

use super::{CONCURRENCY, Case, Change, OptOutRoute, ROUTES};
use crate::recipients::fixture::{RecipientFixture, consent, traits, unique};
use crate::recipients::subscribers::{FORM, NEWSLETTER};

#[derive(Debug, Clone, Copy, PartialEq)]
enum Beginning {
    ImportThenEvent,
    ImportThenImportedId,
    FormThenEvent,
    EventThenImport,
    EventThenForm,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Sequel {
    RepeatedImport,
    UnconfirmedSignUp,
    ErasureAndRepeatedImport,
}

#[derive(Debug)]
struct Mailbox {
    account: Case,
    beginning: Beginning,
    sequel: Sequel,
}

impl Mailbox {
    /// The customers who may get the newsletter. This model shares no code with Baton.
    fn readers(&self) -> u64 {
        let is_one_customer = matches!(self.beginning, Beginning::EventThenImport | Beginning::EventThenForm);
        match (self.account.route, self.sequel) {
            (_, Sequel::ErasureAndRepeatedImport) => 0,
            (OptOutRoute::None, _) => 2 - u64::from(is_one_customer),
            _ => 0,
        }
    }

    async fn begin(&self, shop: &RecipientFixture) {
        let Case { id, address, .. } = &self.account;
        let identify = async || shop.ingest([traits(id, &json!({"email": address.to_uppercase()}))]).await;
        if matches!(self.beginning, Beginning::EventThenImport | Beginning::EventThenForm) {
            identify().await;
        }
        if matches!(self.beginning, Beginning::FormThenEvent | Beginning::EventThenForm) {
            shop.sign_up(address).await;
        } else {
            shop.import_subscriber(address, "").await;
        }
        if self.beginning == Beginning::ImportThenImportedId {
            let problem = shop.import_subscriber(address, id).await["problem"].take();
            assert!(!problem.is_null(), "another customer has the address");
        }
        identify().await;
        shop.ingest([consent(id, "granted")]).await;
        self.account.opt_out(shop).await;
    }

    async fn go_on(&self, shop: &RecipientFixture) {
        let Case { id, address, .. } = &self.account;
        if self.sequel == Sequel::ErasureAndRepeatedImport {
            assert!(shop.erase(id).await.remaining_customers.is_empty(), "{self:?}");
        }
        if self.sequel == Sequel::UnconfirmedSignUp {
            shop.submit_form(address).await;
        } else {
            shop.import_subscriber(address, "").await;
        }
    }
}

fn mailboxes() -> Vec<Mailbox> {
    use Beginning::{EventThenForm, EventThenImport, FormThenEvent, ImportThenEvent, ImportThenImportedId};
    let mut all = Vec::new();
    for route in ROUTES.into_iter().filter(|route| *route != OptOutRoute::Stop) {
        for beginning in [ImportThenEvent, ImportThenImportedId, FormThenEvent, EventThenImport, EventThenForm] {
            for sequel in [Sequel::RepeatedImport, Sequel::UnconfirmedSignUp, Sequel::ErasureAndRepeatedImport] {
                let id = unique();
                let address = format!("{id}@example.org");
                let account = Case { channel: "email", route, change: Change::None, id, address };
                all.push(Mailbox { account, beginning, sequel });
            }
        }
    }
    all
}

#[tokio::test(flavor = "multi_thread")]
async fn without_merging_a_mailbox_still_gets_nothing_after_a_no() {
    let settings = "delivery.bounces_percent_max = 100\ndelivery.complaints_percent_max = 100";
    let shop = RecipientFixture::with_settings(settings, FORM).await;
    let mailboxes = mailboxes();
    stream::iter(&mailboxes).for_each_concurrent(CONCURRENCY, |it| Box::pin(it.begin(&shop))).await;
    stream::iter(&mailboxes).for_each_concurrent(CONCURRENCY, |it| Box::pin(it.go_on(&shop))).await;

    let twice = mailboxes.iter().filter(|mailbox| mailbox.readers() == 2).count();
    let mut request = json!({"journey": "news", "files": [{"name": "news.yaml", "text": NEWSLETTER}]});
    let audience = loop {
        let mut page = shop.call("Journey/GetAudience", &request).await;
        request["page_token"] = page["next_page_token"].take();
        if request["page_token"].is_null() {
            break page;
        }
    };
    let further_copies = audience["not_sent"].as_array().unwrap().iter().find(|it| it["name"] == "shared_address");
    assert_eq!(further_copies.unwrap()["count"], twice);
    assert!(audience["duplicate_addresses"].is_null(), "{audience}");

    shop.operator.apply(NEWSLETTER).await;
    let has_finished = async || shop.operator.run("broadcast list").await.contains("finished").then_some(());
    eventually("the newsletter has gone out", has_finished).await;
    let mut copies = BTreeMap::<_, u64>::new();
    for message in shop.received_so_far("news") {
        *copies.entry(message.to.to_lowercase()).or_default() += 1;
    }
    let is_wrong = |it: &&Mailbox| copies.get(&it.account.address).copied().unwrap_or_default() != it.readers().min(1);
    let wrong: Vec<_> = mailboxes.iter().filter(is_wrong).collect();
    assert!(wrong.is_empty(), "{wrong:?}");
}
