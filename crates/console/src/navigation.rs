//! The sections of the console, and the menu that leads to them.

use maud::{Html, html};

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
    Codes,
    Documents,
    Access,
    Cluster,
    None,
}

/// An entry of the menu.
struct MenuEntry {
    label: &'static str,
    /// The outline of its icon, in a square of 16 units.
    icon: &'static str,
    /// The entry leads to the first of these. If there are several, they are its tabs.
    sections: &'static [NavSection],
}

/// The entries of the menu, in their groups.
const MENU: [&[MenuEntry]; 3] = [
    &[
        MenuEntry { label: "Home", icon: "M2 8l6-6 6 6M4 7v7h8V7", sections: &[NavSection::Overview] },
        MenuEntry { label: "Conversations", icon: "M2 3h12v8H8l-4 3v-3H2z", sections: &[NavSection::Conversations] },
        MenuEntry {
            label: "Insights",
            icon: "M2 2v12h12M6 11V8M9 11V4M12 11V6",
            sections: &[NavSection::Insights, NavSection::Learning],
        },
    ],
    &[
        MenuEntry { label: "Broadcasts", icon: "M14 2L2 7l5 2 2 5zM14 2L7 9", sections: &[NavSection::Broadcasts] },
        MenuEntry {
            label: "Journeys",
            icon: "M6 2h4v3H6zM2 11h4v3H2zM10 11h4v3h-4zM8 5v3M4 11V8h8v3",
            sections: &[NavSection::Journeys],
        },
        MenuEntry {
            label: "Customers",
            icon: "M8 2a3 3 0 1 0 .01 0M3 14c1-5 9-5 10 0",
            sections: &[NavSection::Customers, NavSection::Messages],
        },
        MenuEntry { label: "Segments", icon: "M8 2a6 6 0 1 0 .01 0v6l5 3", sections: &[NavSection::Segments] },
    ],
    &[
        MenuEntry {
            label: "Settings",
            icon: "M2 5h7M13 5h1M2 11h1M7 11h7M11 3a2 2 0 1 0 .01 0M5 9a2 2 0 1 0 .01 0",
            sections: &[
                NavSection::Templates,
                NavSection::Brand,
                NavSection::Codes,
                NavSection::Policies,
                NavSection::Integrations,
                NavSection::Documents,
                NavSection::Access,
            ],
        },
        MenuEntry {
            label: "Cluster",
            icon: "M2 2h12v5H2zM2 9h12v5H2zM5 4.5h.01M5 11.5h.01",
            sections: &[NavSection::Cluster],
        },
    ],
];

/// Each section with its label and its page.
const SECTIONS: [(NavSection, &str, &str); 20] = [
    (NavSection::Overview, "Home", "overview"),
    (NavSection::Proposals, "Proposals", "proposals"),
    (NavSection::Approvals, "Approvals", "approvals"),
    (NavSection::Failures, "Failures", "dead"),
    (NavSection::Conversations, "Conversations", "conversations"),
    (NavSection::Insights, "Insights", "insights"),
    (NavSection::Learning, "Learning", "learning"),
    (NavSection::Broadcasts, "Broadcasts", "broadcasts"),
    (NavSection::Journeys, "Journeys", "journeys"),
    (NavSection::Customers, "Customers", "customers"),
    (NavSection::Messages, "Messages", "messages"),
    (NavSection::Segments, "Segments", "segments"),
    (NavSection::Templates, "Templates", "templates"),
    (NavSection::Brand, "Brand", "brand"),
    (NavSection::Codes, "Codes", "codes"),
    (NavSection::Policies, "Policies and topics", "policies"),
    (NavSection::Integrations, "Integrations", "integrations"),
    (NavSection::Documents, "Documents", "publish"),
    (NavSection::Access, "Access", "access"),
    (NavSection::Cluster, "Cluster", "cluster"),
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

    /// Returns the links that lead from the menu to a page of this section with that title.
    pub(crate) fn crumbs(self, title: &str) -> Vec<(&'static str, PageUrl)> {
        let entry = self.entry().map(|entry| (entry.label, entry.sections[0].address()));
        let mut crumbs: Vec<_> = entry.into_iter().chain(self.label().map(|label| (label, self.address()))).collect();
        crumbs.dedup_by_key(|(label, _)| *label);
        crumbs.retain(|(label, _)| *label != title);
        crumbs
    }

    /// Returns this section and its neighbours under one entry of the menu, as `(label, URL, is_current)`.
    pub(crate) fn tabs(self) -> Vec<(&'static str, PageUrl, bool)> {
        let sections = self.entry().map(|entry| entry.sections).filter(|sections| sections.len() > 1);
        let label = |section: Self| match section {
            Self::Customers => "People",
            Self::Insights => "Results",
            _ => section.label().unwrap_or_default(),
        };
        sections.into_iter().flatten().map(|section| (label(*section), section.address(), *section == self)).collect()
    }

    fn entry(self) -> Option<&'static MenuEntry> {
        // The list of things to do leads to these.
        let is_to_do = matches!(self, Self::Proposals | Self::Approvals | Self::Failures);
        let listed = if is_to_do { Self::Overview } else { self };
        MENU.into_iter().flatten().find(|entry| entry.sections.contains(&listed))
    }
}

pub(crate) fn links(current: NavSection, waiting: &[(NavSection, u64)]) -> Html {
    let current = current.entry().map(|entry| entry.label);
    html! { @for group in MENU { ul { @for MenuEntry { label, icon, sections } in group { li {
        a href=(sections[0].address()) aria-current=[(current == Some(*label)).then_some("page")] {
            svg.icon viewBox="0 0 16 16" aria-hidden="true" { path d=(icon) {} }
            (label)
            @for (_, count) in waiting.iter().filter(|(of, count)| *of == sections[0] && *count > 0) { " " span.pill.wait { (number(*count)) } }
        }
    } } } } }
}
