//! Journeys, for people to look at.

use baton_model::ids::DefinitionsVersion;
use baton_model::profile::Pause;
use baton_model::send::Category;
use baton_model::text_id::{EventName, JourneyId, Owner, StepId, TemplateId};
use jiff::Timestamp;

/// Some journeys.
#[derive(Debug, Clone, PartialEq)]
pub struct Outlines {
    /// By id.
    pub journeys: Vec<JourneyView>,
    /// The newest documents.
    pub newest: DefinitionsVersion,
}

/// One journey.
#[derive(Debug, Clone, PartialEq)]
pub struct JourneyView {
    /// Its id.
    pub id: JourneyId,
    /// Since when it has been so.
    pub version: DefinitionsVersion,
    /// Who answers for it.
    pub owner: Option<Owner>,
    /// Which checks its messages pass.
    pub category: Category,
    /// What lets customers in, in words.
    pub entry: String,
    /// What it is for.
    pub goal: Option<EventName>,
    /// The share that is kept out.
    pub holdout: f64,
    /// Its kill switch, if that is on.
    pub hold: Option<Pause>,
    /// Whether customers can enter it.
    pub state: JourneyState,
    /// Only if it was asked for alone.
    pub steps: Vec<StepView>,
    /// Likewise: each version that changed it, with when it was published, the newest first.
    pub versions: Vec<(DefinitionsVersion, Timestamp)>,
}

/// Whether customers can enter a journey, apart from its kill switch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JourneyState {
    /// They can, now or later.
    Running,
    /// Its validity or its schedule is over in every time zone.
    Ended,
    /// It is no longer published.
    Deleted,
}

/// One step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StepView {
    /// Its id.
    pub id: StepId,
    /// What people call it.
    pub name: Option<String>,
    /// The key that writes it.
    pub kind: &'static str,
    /// What it does.
    pub summary: String,
    /// That of a message.
    pub template: Option<TemplateId>,
    /// When it leads where; `None` is the end.
    pub ways: Vec<(String, Option<StepId>)>,
}
