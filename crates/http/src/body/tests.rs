//! Tests how bodies share the memory budget of their port.

use super::*;

#[tokio::test]
async fn when_other_bodies_hold_the_whole_budget_one_event_is_still_read() {
    let budget = BodyBudget::new(READ_MAX);
    let other_route = budget.clone();
    let headers = HeaderMap::new();
    let read = async |bytes| other_route.reserve().read(&headers, Body::from("x".repeat(bytes)), usize::MAX).await;
    let take = |bytes: usize| {
        let mut reservation = budget.reserve();
        reservation.grow_to(CALL_BYTES_MAX + bytes).ok().map(|()| reservation)
    };
    let large: Vec<_> = std::iter::from_fn(|| take(1 << 20)).collect();
    assert!(matches!(read(1 << 20).await, Err(IngressError::Memory)));
    assert!(read(CALL_BYTES_MAX + 1).await.is_ok());
    let small: Vec<_> = std::iter::from_fn(|| take(1 << 10)).collect();
    assert!(matches!(read(CALL_BYTES_MAX + 1).await, Err(IngressError::Memory)));
    assert_eq!(read(CALL_BYTES_MAX).await.unwrap().decompressed.len(), CALL_BYTES_MAX);
    drop((large, small));
    assert!(read(1 << 20).await.is_ok());
}
