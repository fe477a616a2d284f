//! Tests the console over plain HTTP: sign-in, permissions and search. `external/console.rs` tests it in a browser.

mod drafts;
mod support;

use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::console_fixture::{ConsoleFixture, HOSTILE_STRINGS};
use tests::curl::{CurlResponse, curl};

use crate::harness::{FILE_SINK, NodeProcess, accepted, apply, eventually, identify, track};

/// Every page except those for a single message, with the actions that it has forms for.
const PAGES: [(&str, &str); 22] = [
    ("customers", "add-tag"),
    ("customers?edit=ada", "edit-customer"),
    ("customers?add=1", "add-customer"),
    ("access", "create-key revoke-key"),
    ("customer?id=ada", "end pause"),
    ("contact?id=ada", "merge erase export correct unsubscribe"),
    ("new?kind=Segment", "create"),
    ("integrations", ""),
    ("merge?customer=ada&from=ben", "merge"),
    ("why?customer=ada&journey=refund", ""),
    ("messages?customer=ada", "retry drop"),
    ("approvals", "approve"),
    ("customer?id=cleo", "resume pause"),
    ("overview", ""),
    ("journeys", ""),
    ("journey?id=receipt&step=tell", "hold archive"),
    ("versions?id=receipt", ""),
    ("audience?journey=receipt&step=tell", ""),
    ("publish?kind=Journey&id=receipt", "publish"),
    ("cluster", "rest"),
    ("plan", ""),
    ("audit", ""),
];

/// The value of the first field of that name in a page.
fn field<'p>(page: &'p str, name: &str) -> &'p str {
    page.split_once(&format!("name=\"{name}\" value=\""))
        .unwrap_or_else(|| panic!("no {name}: {page}"))
        .1
        .split('"')
        .next()
        .unwrap()
}

/// A console user who has a session cookie and no API key.
struct Session {
    caller: TestCaller,
    console: String,
    cookie: String,
}

impl Session {
    async fn sign_in(fixture: &ConsoleFixture, key: &str) -> Result<Self, CurlResponse> {
        let caller = TestCaller { key: None, ..fixture.admin.clone() };
        let console = fixture.console(1);
        let reply = caller
            .curl(&format!("{console}/login"), &["--data", &format!("name=Eve&key={key}&back=//a.example")])
            .await;
        let Some(cookie) = reply.header("set-cookie").filter(|_| reply.status == 303) else { return Err(reply) };
        assert!(cookie.ends_with("HttpOnly; SameSite=Lax; Secure") && !cookie.contains(key), "{cookie}");
        assert_eq!(reply.header("location"), Some("/console/overview"));
        Ok(Self { cookie: cookie.split(';').next().unwrap().to_owned(), caller, console })
    }

    async fn request(&self, page: &str, args: &[&str]) -> CurlResponse {
        self.caller.curl(&format!("{}/{page}", self.console), &[&["--cookie", &self.cookie], args].concat()).await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn console_permissions_match_the_api_for_each_role() {
    let fixture = ConsoleFixture::start(1).await;
    let listed: Value =
        fixture.admin.run("message list --customer ada --journey receipt -o json").await.parse().unwrap();
    let message = format!("customer=ada&id={}", listed["messages"][0]["id"].as_str().unwrap());
    let text = format!("message?{message}");
    let mail = format!("mail?{message}");
    let support = "pause resume merge end resend retry drop";
    let acts = "pause resume merge end resend retry drop approve reject";
    let mut other_token = String::new();
    for (role, may, also) in [
        (
            "admin",
            acts,
            "hold release publish rest balance apply cancel erase export correct unsubscribe lift create archive roll-out \
             add-tag edit-customer add-customer create-key revoke-key",
        ),
        ("approver", acts, "export correct unsubscribe lift add-tag edit-customer"),
        (
            "operator",
            support,
            "hold release rest balance apply cancel export correct unsubscribe lift add-tag edit-customer add-customer",
        ),
        ("author", "", "hold release publish create archive roll-out add-customer"),
        ("privacy", "", "erase export"),
        ("read", "", ""),
    ] {
        let key = fixture.admin.run(&format!("key create as-{role} --role {role}")).await;
        let session = Session::sign_in(&fixture, &key).await.unwrap();
        let mut token = String::new();
        for (page, forms) in PAGES.into_iter().chain([(text.as_str(), "resend"), (&mail, "")]) {
            let reply = session.request(page, &[]).await;
            assert_eq!((reply.status, reply.header("cache-control")), (200, Some("no-store")), "{page} as {role}");
            for act in forms.split_whitespace() {
                let is_shown = reply.body.contains(&format!("action=\"/console/{act}\""));
                assert_eq!(
                    is_shown,
                    may.split(' ').chain(also.split(' ')).any(|known| known == act),
                    "{act} on {page} as {role}"
                );
                if is_shown {
                    field(&reply.body, "token").clone_into(&mut token);
                }
            }
        }
        // The API checks permissions first, so only authorised roles learn that the customer is unknown.
        for act in acts.split(' ') {
            let sends = async |token: &str| {
                let form = format!("customer=nobody&from=ada&id={}&reason=a&request=a&token={token}", "0".repeat(32));
                session.request(act, &["--data", &form]).await.status
            };
            assert_eq!(sends(&token).await, if may.contains(act) { 404 } else { 403 }, "{act} as {role}");
            assert_eq!(sends(&other_token).await, 403, "{act} as {role}, with the token of another");
        }
        for act in
            "hold release publish rest balance apply cancel erase export correct lift archive roll-out".split(' ')
        {
            let status = session.request(act, &["--data", &format!("id=0&text0=a&token={token}")]).await.status;
            assert_eq!(status != 403, also.contains(act), "{act} as {role}: {status}");
        }
        assert_eq!(session.request("export?id=ada", &[]).await.status, 404, "only the form exports");
        other_token = token;
    }
    let shop = fixture.admin.run("key create shop --role ingest").await;
    for (key, status) in [(shop.as_str(), 403), ("baton_guessed", 401), ("hello", 401)] {
        assert_eq!(Session::sign_in(&fixture, key).await.err().unwrap().status, status, "{key}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_erase_form_needs_a_reason_and_suppresses_addresses_on_request() {
    let fixture = ConsoleFixture::start(1).await;
    let key = fixture.admin.run("key create dpo --role privacy").await;
    let session = Session::sign_in(&fixture, &key).await.unwrap();
    let page = session.request("contact?id=ada", &[]).await.body;
    assert!(page.contains("<select name=\"suppress\">"), "{page}");
    let erase = async |fields: &str| {
        session.request("erase", &["--data", &format!("{fields}&token={}", field(&page, "token"))]).await
    };
    assert_eq!(erase("customer=ada&suppress=&reason=").await.status, 400);
    assert_eq!(session.request("customer?id=ada", &[]).await.status, 200);

    // Ada has a dead letter, and Cleo is parked.
    for (customer, suppress) in [("ada", "1"), ("cleo", "")] {
        let reply = erase(&format!("customer={customer}&suppress={suppress}&reason=ticket+1")).await;
        assert_eq!((reply.status, reply.header("location")), (303, Some("/console/customers?done=erase")));
        assert_eq!(session.request(&format!("customer?id={customer}"), &[]).await.status, 404, "{customer}");
        let shown: Value = fixture.admin.run(&format!("erasure show {customer} -o json")).await.parse().unwrap();
        assert_eq!(json!([shown["by"], shown["reason"]]), json!(["Eve (key dpo)", "ticket 1"]));
        assert_eq!(shown["suppress_time"].is_null(), suppress.is_empty(), "{shown}");
    }
    assert!(session.request("customers?done=erase", &[]).await.body.contains("The customer was erased."));
    let dead = fixture.admin.run("message list --state dead -o json").await;
    assert!(dead.contains("\"ben\"") && !dead.contains("\"ada\""), "{dead}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_merge_form_previews_at_every_node_needs_a_reason_and_explains_a_refusal() {
    let fixture = ConsoleFixture::start(3).await;
    let key = fixture.admin.run("key create support --role approver").await;
    let mut session = Session::sign_in(&fixture, &key).await.unwrap();
    // The name of the session's cookie depends on the host.
    let host = format!("host: {}", fixture.cluster.node(1).http());
    let mut page = String::new();
    // Ada and Ben are on different shards, so a node that gets a forwarded call may have to call another.
    for node in [3, 2, 1] {
        session.console = fixture.console(node);
        let preview = async || {
            let reply = session.request("merge?customer=ada&from=ben", &["--header", &host]).await;
            (reply.status == 200).then_some(reply.body)
        };
        page = eventually("the preview is shown", preview).await;
    }
    // Ada keeps her address and gets Ben's note. Both are in the journey `review`.
    for expected in ["cannot be undone", "ada@example.org", "pro bono", "a-month", "merged duplicate"] {
        assert!(page.contains(expected), "{expected}: {page}");
    }
    assert!(!page.contains("ben@example.org"), "{page}");
    let merge = async |session: &Session, fields: &str| {
        session.request("merge", &["--data", &format!("{fields}&token={}", field(&page, "token"))]).await
    };
    assert_eq!(merge(&session, "customer=ada&from=ben&reason=").await.status, 400);
    let ben = async || fixture.admin.run("customer get ben -o json").await.parse::<Value>().unwrap();
    assert_eq!(ben().await["customer_id"], "ben");

    // Sending the form again is harmless, and a merge that is in progress leads elsewhere.
    let is_merged = async || {
        let reply = merge(&session, "customer=ada&from=ben&reason=ticket+1").await;
        (reply.header("location") == Some("/console/customer?done=merge&id=ada")).then_some(())
    };
    eventually("the customers are merged", is_merged).await;
    let merged = ben().await;
    let recorded = json!([merged["customer_id"], merged["aliases"][0]["by"], merged["aliases"][0]["reason"]]);
    assert_eq!(recorded, json!(["ada", "Eve (key support)", "ticket 1"]));

    for node in [3, 2, 1] {
        session.console = fixture.console(node);
        let form = format!("customer=ada&reason=asked&token={}", field(&page, "token"));
        let export = async || Some(session.request("export", &["--data", &form, "--header", &host]).await);
        let export = eventually("Ada is exported", async || export().await.filter(|reply| reply.status == 200)).await;
        assert_eq!(export.json()["alias_timeline"][0]["alias"], "ben", "at node {node}");
    }
    for (pair, expected) in [
        ("customer=ada&from=ben", "already belong to this customer"),
        ("customer=dan&from=ben", "already_merged"),
        ("customer=ada&from=nobody", "does not exist"),
    ] {
        let body = session.request(&format!("merge?{pair}"), &[]).await.body;
        assert!(body.contains(expected) && !body.contains("name=\"reason\""), "{pair}: {body}");
    }
    let refused = merge(&session, "customer=dan&from=ben&reason=ticket+2").await;
    assert!(refused.status == 400 && refused.body.contains("already_merged"), "{refused:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn session_works_on_all_nodes_until_its_key_ends_and_search_covers_all_shards() {
    let fixture = ConsoleFixture::start(3).await;
    let mut session =
        Session::sign_in(&fixture, &fixture.admin.run("key create support --role approver").await).await.unwrap();
    let form = format!(
        "customer=ada&reason=asked+us&token={}",
        field(&session.request("customer?id=ada", &[]).await.body, "token")
    );
    assert_eq!(session.request("pause", &["--data", &form, "--header", "sec-fetch-site: same-site"]).await.status, 403);
    // As behind a load balancer.
    let host = format!("host: {}", fixture.cluster.node(1).http());
    session.console = fixture.console(2);
    eventually("the key is known", async || {
        (session.request("pause", &["--data", &form, "--header", &host]).await.status == 303).then_some(())
    })
    .await;
    assert!(
        fixture.admin.run("customer timeline ada").await.contains("Eve (key support) paused the customer: asked us")
    );
    let plain = curl(&[&fixture.console(1).replace("https", "http"), "--location"], b"").await;
    assert!(plain.status == 401 && plain.body.contains("<form"), "{plain:?}");

    let client = fixture.admin.client();
    let found = async |mut request: pb::SearchCustomersRequest| {
        let mut ids = Vec::new();
        loop {
            let page = client
                .ask(request.clone(), async |node, request| node.customers().search(request).await)
                .await
                .unwrap();
            ids.extend(page.customers.into_iter().map(|found| found.customer_id));
            if page.next_page_token.is_empty() {
                // An index leads to those who have a dead letter or are parked.
                let is_indexed = request.parked || request.messages.is_some();
                assert_eq!((page.searched_count, page.searched_shards), (if is_indexed { 3 } else { 5 }, 3));
                ids.sort();
                return ids;
            }
            request.page_token = page.next_page_token;
        }
    };
    let by = |name: &str, text: &str| pb::SearchCustomersRequest {
        trait_name: name.to_owned(),
        text: text.to_owned(),
        page_size: 1,
        ..Default::default()
    };
    assert_eq!(found(by("", "")).await, [HOSTILE_STRINGS[0], "ada", "ben", "cleo", "dan"]);
    assert_eq!(found(by("", "PRO")).await, ["ada", "ben"]);
    assert_eq!(found(by("plan", "pro")).await, ["ada"]);
    assert_eq!(found(by("", "ada love")).await, ["ada"]);
    assert_eq!(found(pb::SearchCustomersRequest { parked: true, ..by("", "") }).await, ["cleo"]);
    let messages = Some(pb::MessageSearch { state: "dead".to_owned(), ..Default::default() });
    assert_eq!(found(pb::SearchCustomersRequest { messages, ..by("", "") }).await, ["ada", "ben"]);

    fixture.admin.run("key revoke support").await;
    let is_out =
        async || session.request("customer?id=ada", &["--header", &host]).await.body.contains("it was revoked");
    eventually("the session ends", async || is_out().await.then_some(())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_open_cluster_needs_no_login_and_serves_no_page_of_another_site() {
    let node = NodeProcess::start_with(FILE_SINK).await;
    let asks = async |page: &str, args: &[&str]| {
        curl(&[&[format!("http://{}/{page}", node.http()).as_str()], args].concat(), b"").await
    };
    let first = asks("", &["--location"]).await;
    assert!(
        first.status == 200 && first.header("content-security-policy").unwrap().starts_with("default-src 'none'"),
        "{first:?}"
    );
    accepted(
        node.connection(),
        vec![identify("ada", "is", &json!({"email": "ada@example.org", "phone": "+44 20 7946 0000"}))],
    )
    .await;
    for query in ["ada", "ADA%40example.org", "0044+20+79460000"] {
        assert_eq!(
            asks(&format!("console/customers?q={query}"), &[]).await.header("location"),
            Some("/console/customer?id=ada")
        );
    }
    assert_eq!(asks("console/customer?id=ada", &["--header", "host: rebound.example"]).await.status, 401);
    assert_eq!(asks("console/pause", &["--data", "customer=ada&reason=a"]).await.status, 403);
    for (page, status) in [
        ("customer?id=nobody", 404),
        ("customer", 400),
        ("nothing", 404),
        ("customers?from=a", 400),
        ("messages?state=a", 400),
        ("journey", 400),
        ("journey?id=nothing", 404),
        ("audit?until=then", 400),
        ("customers?status=a", 400),
        ("customers?edit=nobody", 404),
        ("access", 200),
        ("journeys", 200),
        ("publish", 200),
    ] {
        assert_eq!(asks(&format!("console/{page}"), &[]).await.status, status, "{page}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_show_in_the_rates_of_the_cluster_and_under_the_caps_of_their_customer() {
    let node = NodeProcess::start_with(FILE_SINK).await;
    let documents = [
        "{kind: Channel, id: app, type: webhook}",
        "{kind: Topic, id: offers, default: subscribed}",
        "{kind: Purpose, id: offers, legal_basis: consent}",
        "{kind: Template, id: tea, text: Tea}",
        "{kind: Policy, id: calm, applies_to: all, checks: [{frequency_cap: {scope: channel, limit: 3, window: rolling 7d}}]}",
        "{kind: Journey, id: tea, category: marketing, topic: offers, purpose: offers, entry: {event: Seen}, \
         steps: [{id: a, message: {channel: app, template: tea}}, {id: b, message: {channel: app, template: tea}}]}",
    ];
    apply(&node, &documents.join("\n---\n")).await;
    let consent = track("ada", "1", "Consent Changed", &json!({"purpose": "offers", "status": "granted"}));
    accepted(node.connection(), vec![consent, track("ada", "2", "Seen", &json!({}))]).await;
    let cluster = async || curl(&[&format!("http://{}/console/cluster", node.http())], b"").await.body;
    let has_rates = |page: &String| {
        ["events", "messages"].iter().all(|what| !page.contains(&format!("<b>0</b> <span>{what} per second")))
    };
    assert!(
        eventually("both have a rate", async || Some(cluster().await).filter(has_rates))
            .await
            .contains("</b> <span>events per second")
    );
    let page = async || curl(&[&format!("http://{}/console/customer?id=ada", node.http())], b"").await.body;
    let page =
        eventually("both are sent", async || Some(page().await).filter(|page| page.contains("Left the journey"))).await;
    assert_eq!((page.matches("<progress").count(), page.matches("2 of 3 by app in 7 days").count()), (1, 1), "{page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn operator_sees_pending_work_and_changes_before_a_node_failure() {
    let mut fixture = ConsoleFixture::start(3).await;
    let operator =
        Session::sign_in(&fixture, &fixture.admin.run("key create ops --role operator").await).await.unwrap();
    // There are approvals, failed deliveries and a parked customer.
    let has_counts = |page: &String| page.contains("Home <span class=\"pill wait\">3</span>");
    eventually("the navigation has them", async || {
        Some(operator.request("publish", &[]).await.body).filter(has_counts)
    })
    .await;

    // Nodes get their ids in the order in which they join, so this one may have any.
    fixture.cluster.node_mut(3).kill().await.unwrap();
    let alarm = async || {
        let page = operator.request("cluster", &[]).await.body;
        Some(page.split_once(" is not ready")?.1.split_once("up to that time")?.0.to_owned())
    };
    let alarm = eventually("the alarm is shown", alarm).await;
    assert!(alarm.contains("Node 1 started") && alarm.contains("ops"), "{alarm}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_live_page_ends_with_its_session_or_its_key() {
    let fixture = ConsoleFixture::start(1).await;
    let key = fixture.admin.run("key create support --role approver").await;
    for is_revoked in [false, true] {
        let session = Session::sign_in(&fixture, &key).await.unwrap();
        let headers = tempfile::NamedTempFile::new().unwrap();
        let options = ["--dump-header", headers.path().to_str().unwrap()];
        let live = session.request("live?of=/console/overview", &options);
        let end = async {
            let is_open = async || headers.as_file().metadata().unwrap().len().checked_sub(1);
            eventually("the stream is open", is_open).await;
            if is_revoked {
                fixture.admin.run("key revoke support").await;
            } else {
                session.request("logout", &["--data", ""]).await;
            }
        };
        let both = tokio::time::timeout(std::time::Duration::from_secs(20), async { tokio::join!(live, end) });
        both.await.expect("the stream ends");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_page_or_action_answers_without_a_login_even_behind_a_local_proxy() {
    let fixture = ConsoleFixture::start(1).await;
    let console = fixture.console(1).replace("https", "http");
    let others = ["live?of=/console/overview", "mail", "insights.csv", "members.csv", "preview", "patch", "audit"];
    let pages = PAGES.into_iter().map(|(page, _)| (page, &[][..])).chain(others.map(|page| (page, &[][..])));
    let actions = PAGES.into_iter().flat_map(|(_, forms)| forms.split_whitespace()).chain(["save", "import", "images"]);
    for (path, options) in pages.chain(actions.map(|action| (action, &["--data", "customer=ada"][..]))) {
        let reply = TestCaller::default().curl(&format!("{console}/{path}"), options).await;
        assert!(reply.status == 401 && !reply.body.contains("ada@example.org"), "{path}: {reply:?}");
    }
}
