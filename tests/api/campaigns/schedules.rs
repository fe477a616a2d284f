//! A publish shows when a recurring schedule fires, and refuses one that never does.

use super::{CampaignFixture, journey, message};

#[tokio::test(flavor = "multi_thread")]
async fn a_schedule_shows_its_next_dates_or_is_refused() {
    let shop = CampaignFixture::start().await;
    let report =
        |schedule: &str, fields: &str| journey("report", &format!("entry: {{schedule: {{{schedule}}}}}{fields}"));
    let four_tuesdays = "rrule: 'FREQ=WEEKLY;BYDAY=TU;BYHOUR=9;COUNT=4'";
    let month_end = "cron: '0 9 31 * *'";
    assert!(shop.refusal(&report(four_tuesdays, "")).await.contains("set `from`"));
    assert!(shop.refusal(&report(month_end, ", valid: {until: 2026-03-20}")).await.contains("before `valid.until`"));
    for (text, expected) in [
        (report(month_end, ""), "are Tue 2026-03-31 09:00, Sun 2026-05-31 09:00, Fri 2026-07-31 09:00"),
        (report(month_end, ", valid: {from: 2026-08-01}"), "are Mon 2026-08-31 09:00"),
        (report(&format!("{four_tuesdays}, from: 2026-02-10T00:00"), ""), "ends after Tue 2026-03-03 09:00"),
        (report(month_end, ", valid: {until: 2026-03-20}"), "no further date"),
    ] {
        let warnings = shop.apply(&text).await;
        assert!(message(&warnings, "next_dates").contains(expected), "{text}: {warnings:?}");
    }
    let printed = shop.run("validate", &report(month_end, "")).await;
    assert!(printed.contains("note: ") && !printed.contains("warning"), "{printed}");
}
