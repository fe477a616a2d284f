//! Lookups that share a fetch.

use std::sync::Arc;

use baton_api::internal_client::batcher::LookupBatcher;

#[tokio::test]
async fn lookups_that_wait_share_one_fetch() {
    let batcher = LookupBatcher::default();
    let fetch = async |keys| {
        tokio::task::yield_now().await;
        keys
    };
    let results = futures::future::join_all((0..5).map(|key| batcher.get(vec![key], fetch))).await;
    assert_eq!(results, [vec![0], vec![1], vec![2, 3, 4], vec![2, 3, 4], vec![2, 3, 4]].map(Arc::new));
}
