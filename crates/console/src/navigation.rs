//! The sections of the console, and the menu that leads to them.

use maud::{Markup, html};

use crate::components::text::number;
use crate::page_url::PageUrl;

/// Where a page is in the navigation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NavSection {
    Overview,
    Insights,
    Learning,
    Journeys,
    Broadcasts,
    Templates,
    Customers,
    Segments,
    Conversations,
    Proposals,
    Approvals,
    Failures,
    Messages,
    Policies,
    Integrations,
    Brand,
    Documents,
    Cluster,
    None,
}

/// Each section with its label, its page, and the outline of its icon in a square of 16 units.
const SECTIONS: [(NavSection, &str, &str, &str); 18] = [
    (NavSection::Overview, "Overview", "overview", "M2 8l6-6 6 6M4 7v7h8V7"),
    (NavSection::Insights, "Insights", "insights", "M2 2v12h12M6 11V8M9 11V4M12 11V6"),
    (NavSection::Learning, "Learning", "learning", "M2 12l4-4 3 2 5-6M10 4h4v4"),
    (NavSection::Journeys, "Journeys", "journeys", "M6 2h4v3H6zM2 11h4v3H2zM10 11h4v3h-4zM8 5v3M4 11V8h8v3"),
    (NavSection::Broadcasts, "Broadcasts", "broadcasts", "M14 2L2 7l5 2 2 5zM14 2L7 9"),
    (NavSection::Templates, "Templates", "templates", "M2 2h12v12H2zM2 6h12M6 6v8"),
    (NavSection::Customers, "Customers", "customers", "M8 2a3 3 0 1 0 .01 0M3 14c1-5 9-5 10 0"),
    (NavSection::Segments, "Segments", "segments", "M8 2a6 6 0 1 0 .01 0v6l5 3"),
    (NavSection::Conversations, "Conversations", "conversations", "M2 3h12v8H8l-4 3v-3H2z"),
    (NavSection::Proposals, "Proposals", "proposals", "M8 2l2 4 4 2-4 2-2 4-2-4-4-2 4-2z"),
    (NavSection::Approvals, "Approvals", "approvals", "M8 2a6 6 0 1 0 .01 0M5.5 8l2 2 3-4"),
    (NavSection::Failures, "Failures", "dead", "M8 2l7 12H1zM8 7v2M8 11.5v.01"),
    (NavSection::Messages, "Messages", "messages", "M2 3h12v10H2zM2 4l6 5 6-5"),
    (NavSection::Policies, "Policies and topics", "policies", "M8 2l5 2v4q0 4-5 6q-5-2-5-6V4z"),
    (NavSection::Integrations, "Integrations", "integrations", "M6 2v3M10 2v3M4 5h8v2a4 4 0 0 1-8 0zM8 11v3"),
    (NavSection::Brand, "Brand", "brand", "M3 13Q2 3 14 2q0 12-11 11M2 14l7-7"),
    (NavSection::Documents, "Documents", "publish", "M3 2h7l3 3v9H3zM6 8h4M6 11h4"),
    (NavSection::Cluster, "Cluster", "cluster", "M2 2h12v5H2zM2 9h12v5H2zM5 4.5h.01M5 11.5h.01"),
];

/// The heading above the first section of each group.
const GROUPS: [(NavSection, &str); 5] = [
    (NavSection::Journeys, "Campaigns"),
    (NavSection::Customers, "Audience"),
    (NavSection::Conversations, "To do"),
    (NavSection::Messages, "Delivery"),
    (NavSection::Brand, "System"),
];

impl NavSection {
    /// Returns the section that lists a kind of document, or broadcasts.
    pub(crate) fn for_kind(kind: &str) -> Self {
        match kind {
            "Journey" => Self::Journeys,
            "Broadcast" => Self::Broadcasts,
            "Template" => Self::Templates,
            "Segment" => Self::Segments,
            "Policy" | "Topic" | "Purpose" | "Channel" | "Revenue" => Self::Policies,
            "Brand" => Self::Brand,
            _ => Self::Documents,
        }
    }

    pub(crate) fn label(self) -> Option<&'static str> {
        SECTIONS.iter().find(|row| row.0 == self).map(|row| row.1)
    }

    pub(crate) fn address(self) -> PageUrl {
        PageUrl::new(SECTIONS.iter().find(|row| row.0 == self).map_or("overview", |row| row.2))
    }
}

pub(crate) fn links(current: NavSection, waiting: &[(NavSection, u64)]) -> Markup {
    html! { @for (section, label, page, icon) in SECTIONS {
        @for (_, heading) in GROUPS.iter().filter(|(first, _)| *first == section) { p.group { (heading) } }
        a href=(PageUrl::new(page)) aria-current=[(section == current).then_some("page")] {
            svg.icon viewBox="0 0 16 16" aria-hidden="true" { path d=(icon) {} }
            (label)
            @for (_, count) in waiting.iter().filter(|(of, count)| *of == section && *count > 0) { " " span.pill.wait { (number(*count)) } }
        }
    } }
}
