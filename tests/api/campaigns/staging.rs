//! The same documents work in a staging cluster, which has its own values and reaches only listed recipients.

use baton_providers::file::read;
use tests::caller::TestCaller;

use super::CampaignFixture;
use crate::harness::NodeProcess;

const SETTINGS: &str = "
[delivery]
providers.file = {type = 'file', path = 'sends.jsonl', only_to = ['team.example']}
channels = {'*'.providers = ['file']}
[clock]
test_start = '2026-03-02T09:00:00Z'
";

const DOCUMENTS: &str = "
{kind: Channel, id: receipts, type: email, providers: [postmark]}
---
{kind: Template, id: receipt, send: {channel: receipts}, subject: S, text: '{{ values.shop_url }}/orders',
 bcc: [books@team.example, books@shop.example]}
";

fn values(host: &str) -> String {
    format!("{{kind: Values, id: default, values: {{shop_url: 'https://{host}'}}}}")
}

#[tokio::test(flavor = "multi_thread")]
async fn staging_has_its_own_values_and_reaches_only_its_team() {
    let node = NodeProcess::start_with(SETTINGS).await;
    let shop = CampaignFixture { caller: TestCaller::new(node.endpoint().to_owned()), node };
    assert!(shop.refusal(DOCUMENTS).await.contains("publish a `Values` document"));
    shop.apply(&format!("{DOCUMENTS}---\n{}", values("old.shop.example"))).await;
    shop.apply(&values("staging.shop.example")).await;
    assert!(shop.refusal(&values("a").replace("shop_url", "url")).await.contains("unknown value `shop_url`"));
    assert!(shop.refusal(&values("www.example.com")).await.contains("is a placeholder"));
    assert!(shop.caller.try_run("delete values default").await.is_err());

    for (id, domain) in [("ada", "team.example"), ("bob", "customer.example")] {
        shop.caller.run(&format!("message send {id} receipt --idempotency-key 1 --trait email={id}@{domain}")).await;
    }
    assert_eq!(shop.sent_by("02T10:00").await, ["ada https://staging.shop.example/orders"]);
    let sent = read(&shop.node.sink()).unwrap().attempts[0].json.to_string();
    assert!(sent.contains("books@team.example") && !sent.contains("books@shop.example"), "{sent}");
    let failed = shop.caller.run("message list --state failed -o json").await;
    assert!(failed.contains("not in `only_to` of provider `file`"), "{failed}");
}
