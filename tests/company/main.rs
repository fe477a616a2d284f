//! A quarter in the life of a tea shop that uses every feature of Baton on one cluster.
//!
//! Faults hide where features meet, so add a new feature to a department's story instead of starting another cluster.
//! `BATON_SEED` chooses what the shoppers do.

mod checks;
mod company;
mod departments;
mod providers;

use checks::{books, console, coverage, reading};
use company::Company;
use departments::{analytics, marketing, platform, privacy, recovery, shop, support};

#[tokio::test(flavor = "multi_thread")]
async fn after_a_quarter_the_company_can_read_everything_and_its_books_balance() {
    let seed = std::env::var("BATON_SEED").map_or(1, |seed| seed.parse().unwrap());
    println!("to repeat this run: BATON_SEED={seed} cargo xtask test --slow after_a_quarter");
    let company = &mut Company::start(seed).await;
    platform::set_up(company).await;
    shop::open(company).await;
    analytics::set_up(company).await;
    marketing::build_the_list(company).await;
    support::set_up(company).await;
    platform::ride_out_a_hanging_disk(company).await;

    for week in 1..=13 {
        println!("week {week}");
        shop::trade(company, week).await;
        match week {
            1 => shop::announce_a_parcel_on_every_channel(company).await,
            2 => marketing::send_a_newsletter(company, "january").await,
            3 => support::answer_a_complaint(company).await,
            4 => {
                support::repair_failed_messages(company).await;
                support::answer_a_stranger(company).await;
            }
            5 => analytics::train_models(company).await,
            6 => marketing::send_a_newsletter(company, "february").await,
            7 => support::tidy_up_customers(company).await,
            8 => platform::split_a_shard_and_survive_a_crash(company).await,
            9 => privacy::honour_requests(company).await,
            10 => {
                analytics::try_a_crm(company).await;
                marketing::revise_the_journeys(company).await;
            }
            11 => marketing::narrow_the_advertising_audience(company).await,
            12 => marketing::send_a_newsletter(company, "march").await,
            _ => {
                shop::restock_a_tea(company).await;
                support::unite_a_reader_and_their_account(company).await;
                platform::do_the_chores(company).await;
            }
        }
        company.advance_to_monday().await;
        analytics::update_the_warehouse(company).await;
    }

    let calls_of_the_story = company.successful_calls().await;
    reading::call_every_method_and_tool(company).await;
    reading::run_every_listing(company).await;
    console::follow_every_link(company).await;
    analytics::update_the_warehouse(company).await;
    books::balance(company).await;

    println!("disasters");
    recovery::restore_the_archive(company).await;
    analytics::update_the_warehouse(company).await;
    books::balance(company).await;
    recovery::restore_a_backup(company).await;
    analytics::update_the_warehouse(company).await;
    books::balance(company).await;
    coverage::everything_took_part(company, &calls_of_the_story).await;
}
