//! Generated shops with a known profit, run through the real decisions, statistics and review. `BATON_SHOPS` sets their
//! number.

#![expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]

mod cluster;
mod shop;

use self::shop::{Shop, ShopReport};

#[test]
fn following_the_review_raises_the_profit_of_generated_shops() {
    let shops: usize = std::env::var("BATON_SHOPS").map_or(15, |count| count.parse().unwrap());
    let reports: Vec<_> = std::thread::scope(|scope| {
        let half = |first| {
            scope.spawn(move || (first..shops as u64).step_by(2).map(|seed| Shop::new(seed).run()).collect::<Vec<_>>())
        };
        [0, 1].map(half).into_iter().flat_map(|thread| thread.join().unwrap()).collect()
    });
    let count = |is_it: fn(&ShopReport) -> bool| reports.iter().filter(|report| is_it(report)).count();
    let measured = count(|it| it.is_covered.is_some());
    let covered = count(|it| it.is_covered == Some(true));
    let harmed = count(|it| it.was_harmed);
    let detectable = count(|it| it.is_found.is_some());
    let found = count(|it| it.is_found == Some(true));
    let summary = format!(
        "of {shops} shops, {covered} of {measured} intervals hold, {harmed} are harmed, {found} of {detectable} effects are found"
    );
    println!("{summary}");
    assert!(3 * measured >= 2 * shops && 100 * covered >= 92 * measured, "{summary}");
    assert!(100 * harmed <= 5 * shops, "{summary}");
    assert!(3 * detectable >= shops && 100 * found >= 80 * detectable, "{summary}");
}
