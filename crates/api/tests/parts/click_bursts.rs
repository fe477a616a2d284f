//! Bursts of clicks.

use baton_api::messages::click_bursts::ClickBursts;
use baton_model::ids::SendId;

#[tokio::test]
async fn only_three_different_links_of_one_message_are_a_burst() {
    let bursts = ClickBursts::default();
    let clicks = [(1, "a"), (1, "b"), (1, "c"), (2, "a"), (2, "a"), (2, "b")];
    let found = futures::future::join_all(clicks.map(|(send, link)| bursts.is_in_burst(SendId(send), link))).await;
    assert_eq!(found, [true, true, true, false, false, false]);
    assert!(!bursts.is_in_burst(SendId(1), "a").await);
}
