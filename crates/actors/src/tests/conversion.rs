//! Customers of format 8 become base rows in the background, whatever happens to the leader meanwhile.

use baton_model::format::DataFormat;
use baton_storage::records::{self, CustomerScan, Detail};

use super::world::World;

const CUSTOMERS: usize = 300;

/// The state of everybody whom a scan finds.
fn states(world: &World) -> Vec<String> {
    let rows = world.replica.rows();
    CustomerScan::new(&rows, None, Detail::State)
        .map(|customer| format!("{:?}", customer.unwrap().sections()))
        .collect()
}

#[test]
fn everybody_is_converted_and_stays_visible_while_leaders_change() {
    let world = World::new();
    world.restart_at(DataFormat(8));
    for number in 0..CUSTOMERS {
        world.ingest(&[(&format!("customer-{number}"), "first")]);
    }
    world.until_settled();
    let before = states(&world);
    let remaining = || records::unconverted(&world.replica.rows(), None, usize::MAX).unwrap().0.len();
    assert_eq!([before.len(), remaining()], [CUSTOMERS; 2]);

    world.set_format(DataFormat::BASE_ROWS);
    while let left @ 1.. = remaining() {
        world.until("more are converted", || remaining() < left);
        world.change_leader();
        assert_eq!(states(&world), before);
    }
    world.until("the shard is marked", || records::is_converted(&world.replica.rows()).unwrap());
    assert_eq!(states(&world), before);
}

#[test]
fn a_leader_whose_format_lags_adds_no_customer_that_scans_would_miss() {
    let world = World::new();
    world.set_format(DataFormat(8));
    world.ingest(&[("ada", "first")]);
    assert_eq!(states(&world).len(), 1);
}
