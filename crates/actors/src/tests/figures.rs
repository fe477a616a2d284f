//! Figures have each decision once, whatever becomes of batches and leaders, and catch up with customers who were there before them.

use baton_model::format::DataFormat;
use baton_stats::{Depth, Measure};
use baton_storage::records::{self, Counting, Figures, Whose};

use super::replica::Fare;
use super::world::World;

fn counted(world: &World, wanted: &Measure) -> i64 {
    let totals = Figures::of(&world.replica.rows()).unwrap().totals(Depth::Journey, Whose::All).unwrap();
    totals.values().flatten().filter(|(figure, _)| figure.measure == *wanted).map(|(_, amount)| amount.count).sum()
}

fn meet(world: &World, numbers: std::ops::Range<usize>) {
    for number in numbers {
        world.ingest(&[(&format!("c{number}"), "m1")]);
    }
}

#[test]
fn what_is_not_applied_is_not_counted_and_the_next_leader_goes_on() {
    let world = World::new();
    meet(&world, 0..70);
    world.until_settled();
    world.until("the journal is folded", || records::journal_place(&world.replica.rows()).unwrap().folded > 0);
    for (number, fare) in (70..).zip([Fare::NotAppended, Fare::AppliedUnheard, Fare::LostUnheard]) {
        let epoch = world.shard.status().epoch;
        world.replica.fares([fare]);
        meet(&world, number..number + 1);
        world.until_epoch_after(epoch);
        world.until_settled();
    }
    world.change_leader();
    meet(&world, 60..140);
    assert_eq!([Measure::Entered, Measure::Customers].map(|measure| counted(&world, &measure)), [140, 140]);
}

#[test]
fn those_who_were_there_before_are_counted_while_others_come() {
    let world = World::new();
    world.set_format(DataFormat::SOURCES);
    world.replica.write(&[records::counting_write(None)]);
    world.change_leader();
    meet(&world, 0..20);
    world.until_settled();
    assert_eq!((counted(&world, &Measure::Customers), records::counting(&world.replica.rows()).unwrap()), (0, None));

    world.set_format(DataFormat::STATISTICS);
    let mut met = 20;
    while records::counting(&world.replica.rows()).unwrap() != Some(Counting::Everybody) {
        meet(&world, met..met + 1);
        met += 1;
    }
    let library = std::sync::Arc::clone(&world.library.read().unwrap());
    assert_eq!(records::recount(&world.replica.rows(), |customer| customer.gauges(&library)).unwrap().lacking, None);
    assert_eq!(usize::try_from(counted(&world, &Measure::Customers)), Ok(met));
}
