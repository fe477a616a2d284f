//! Reads a customer's complete timeline, page by page.

use baton_wire::pb::v1 as pb;

/// Small enough that timelines in tests have several pages.
const PAGE_SIZE: i32 = 50;

/// Everything that happened to one customer, oldest first.
#[derive(Debug, Clone)]
pub struct FullTimeline {
    /// One input each, and what was decided on it.
    pub entries: Vec<pb::TimelineEntry>,
}

impl FullTimeline {
    /// Reads all pages, calling `fetch_page` for each.
    pub async fn read(customer: &str, fetch_page: impl AsyncFn(pb::TimelineRequest) -> pb::TimelineResponse) -> Self {
        let mut request =
            pb::TimelineRequest { customer_id: customer.to_owned(), page_size: PAGE_SIZE, ..Default::default() };
        let mut entries = Vec::new();
        loop {
            let page = fetch_page(request.clone()).await;
            entries.extend(page.entries);
            if page.next_page_token.is_empty() {
                entries.reverse();
                return Self { entries };
            }
            request.page_token = page.next_page_token;
        }
    }

    /// Returns the message ids of the stored events, including any repeats.
    pub fn message_ids(&self) -> impl Iterator<Item = &str> {
        self.entries.iter().filter_map(|entry| Some(entry.event.as_ref()?.message_id.as_str()))
    }

    /// What was decided, in order.
    pub fn records(&self) -> impl Iterator<Item = &pb::DecisionRecord> {
        self.entries.iter().flat_map(|entry| &entry.records)
    }

    /// Returns the decision records with this verdict.
    pub fn verdicts(&self, verdict: &str) -> Vec<&pb::DecisionRecord> {
        self.records().filter(|record| record.verdict == verdict).collect()
    }

    /// Returns the decision records of sends with this outcome.
    pub fn send_outcomes(&self, outcome: &str) -> Vec<&pb::DecisionRecord> {
        self.records().filter(|record| record.fate == outcome).collect()
    }
}
