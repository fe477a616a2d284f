//! The days whose results Home shows.

use baton_wire::pb::v1 as pb;
use jiff::ToSpan;
use jiff::civil::Date;
use maud::{Html, html};

use crate::api::{ConsoleApi, with_timeout};
use crate::components::clock::TimeFormatter;
use crate::components::health::HEALTH_TIMEOUT;
use crate::page_url::PageUrl;

/// The values of the URL's `period`, with their labels.
const CHOICES: [(&str, &str); 3] = [("week", "7 days"), ("", "30 days"), ("month", "Last month")];

#[derive(Debug, Clone, Copy)]
pub(super) struct Period {
    pub(super) days: u32,
    /// `None` is today.
    last_day: Option<Date>,
    /// The number of days after the last one, up to today.
    pub(super) days_since: u32,
}

impl Period {
    pub(super) async fn from_page(api: &ConsoleApi, page: &PageUrl) -> Self {
        let recent = |days| Self { days, last_day: None, days_since: 0 };
        match page.get("period") {
            "week" => recent(7),
            "month" => Self::last_month(api).await.unwrap_or(recent(30)),
            _ => recent(30),
        }
    }

    pub(super) fn request(self) -> pb::StatsRequest {
        let last_day = self.last_day.map_or_default(|day| day.to_string());
        pb::StatsRequest { days: self.days, last_day, ..Default::default() }
    }

    /// Its days, oldest first.
    pub(super) fn dates(self, today: Date) -> Vec<Date> {
        let last_day = self.last_day.unwrap_or(today);
        (0..i64::from(self.days)).rev().map(|ago| last_day.saturating_sub(ago.days())).collect()
    }

    async fn last_month(api: &ConsoleApi) -> Option<Self> {
        let stats = api.stats(with_timeout(HEALTH_TIMEOUT, pb::StatsRequest::default())).await.ok()?;
        let today = TimeFormatter::in_zone(&stats.zone).zoned(stats.time)?.date();
        let last_day = today.first_of_month().yesterday().ok()?;
        Some(Self {
            days: last_day.day().unsigned_abs().into(),
            last_day: Some(last_day),
            days_since: today.day().unsigned_abs().into(),
        })
    }
}

pub(super) fn switch(page: &PageUrl) -> Html {
    html! { nav.switch aria-label="Period" { @for (value, label) in CHOICES {
        a href=(PageUrl::new("overview").with("period", value))
            aria-current=[(page.get("period") == value).then_some("true")] {
            (label)
        }
    } } }
}
