//! The kinds of documents that users publish.

use std::fmt;

/// The value of a document's `kind` field.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum DocumentKind {
    /// A journey.
    Journey,
    /// A segment.
    Segment,
    /// A governance policy.
    Policy,
    /// A message template.
    Template,
    /// A subscription topic.
    Topic,
    /// A consent purpose.
    Purpose,
    /// A channel.
    Channel,
    /// A source of events.
    Source,
    /// Items that messages show.
    Catalog,
    /// A quantity that is measured from events.
    Measure,
    /// Points for what a customer does.
    Score,
    /// Assigns labels to the text in events.
    Classifier,
    /// Recommendations of items.
    Recommender,
    /// The look of the recipient's pages.
    Brand,
    /// An external list that is kept equal to a segment.
    Sync,
    /// What counts as revenue.
    Revenue,
    /// The new names of renamed events.
    EventAliases,
    /// Text that differs between clusters, such as the shop's address.
    Values,
    /// The parameters that Baton has learned for a model.
    Fit,
}

impl DocumentKind {
    /// Every kind.
    pub const ALL: [Self; 19] = [
        Self::Journey,
        Self::Segment,
        Self::Policy,
        Self::Template,
        Self::Topic,
        Self::Purpose,
        Self::Channel,
        Self::Source,
        Self::Catalog,
        Self::Measure,
        Self::Score,
        Self::Classifier,
        Self::Recommender,
        Self::Brand,
        Self::Sync,
        Self::Revenue,
        Self::EventAliases,
        Self::Values,
        Self::Fit,
    ];

    /// Returns the name as it is written after `kind:`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Journey => "Journey",
            Self::Segment => "Segment",
            Self::Policy => "Policy",
            Self::Template => "Template",
            Self::Topic => "Topic",
            Self::Purpose => "Purpose",
            Self::Channel => "Channel",
            Self::Source => "Source",
            Self::Catalog => "Catalog",
            Self::Measure => "Measure",
            Self::Score => "Score",
            Self::Classifier => "Classifier",
            Self::Recommender => "Recommender",
            Self::Brand => "Brand",
            Self::Sync => "Sync",
            Self::Revenue => "Revenue",
            Self::EventAliases => "EventAliases",
            Self::Values => "Values",
            Self::Fit => "Fit",
        }
    }

    /// Parses the value of a `kind` field.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.name() == name)
    }
}

impl fmt::Display for DocumentKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
