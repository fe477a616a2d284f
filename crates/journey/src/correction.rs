//! Whether the message step of an earlier version can use a corrected template. An enrolment that is pinned to its
//! version keeps only its steps.

use baton_model::ids::DefinitionsVersion;
use baton_model::text_id::{ChannelId, JourneyId, StepId, TemplateId};

use crate::definitions::Definitions;
use crate::document::DocumentKind;
use crate::journey::Journey;
use crate::library::DefinitionsLibrary;
use crate::references::ReferenceTarget;
use crate::step::message::MessageStep;
use crate::template::{Template, TemplateVariable};

/// A message step, as it was published in one version.
#[derive(Debug, Clone, Copy)]
pub struct PinnedStep<'a> {
    /// The version.
    pub version: DefinitionsVersion,
    /// The step's journey.
    pub journey: &'a JourneyId,
    /// The step's id.
    pub step: &'a StepId,
    /// The channel of the message.
    pub channel: &'a ChannelId,
}

impl DefinitionsLibrary {
    /// Returns the versions up to `newest` whose form of its template a step can use, newest first, with one version
    /// for each form. The step's own version is not among them.
    pub fn corrections<'l>(
        &'l self,
        pinned: PinnedStep<'l>,
        newest: DefinitionsVersion,
    ) -> impl Iterator<Item = &'l Definitions> {
        let own = (pinned.version < newest).then(|| self.load(pinned.version).ok().flatten()).flatten();
        let found = own.and_then(|own| {
            let step = self.message_step(pinned.version, pinned.journey, pinned.step)?;
            Some((own.journeys.get(pinned.journey)?, step, own.templates.get(&step.template)?))
        });
        found.into_iter().flat_map(move |(journey, step, template)| {
            let revisions = self.template_revisions(&step.template, pinned.version, newest);
            revisions.filter(move |later| later.correction_obstacle(journey, step, template, pinned.channel).is_none())
        })
    }
}

impl Definitions {
    /// Returns the id of a template, followed by the ids of those that it renders, directly or not.
    pub(crate) fn with_rendered(&self, id: &TemplateId) -> Vec<String> {
        let mut ids = vec![id.to_string()];
        let mut checked = 0;
        while let Some(name) = ids.get(checked).map(|id| (DocumentKind::Template, id.clone())) {
            for (_, (kind, used)) in self.references.referenced_documents(&name) {
                if kind == DocumentKind::Template && !ids.contains(&used) {
                    ids.push(used);
                }
            }
            checked += 1;
        }
        ids
    }

    /// Whether a template, or one that it renders, differs from its form in `earlier`.
    pub fn has_corrected(&self, earlier: &Self, id: &TemplateId) -> bool {
        self.with_rendered(id).iter().any(|id| self.templates.get(id.as_str()) != earlier.templates.get(id.as_str()))
    }

    /// Returns a sum that a template prints, and that the digests of a journey do not keep.
    pub(crate) fn lacking_sum(&self, journey: &Journey, template: &TemplateId) -> Option<&str> {
        let ids = if journey.has_digest() { self.with_rendered(template) } else { Vec::new() };
        let mut references = ids.into_iter().flat_map(|id| self.references.for_document(&(DocumentKind::Template, id)));
        references.find_map(|(_, referent)| match referent {
            ReferenceTarget::DigestSum(sum) if !journey.has_sum(sum) => Some(sum.as_str()),
            _ => None,
        })
    }

    /// Returns why a step of `journey`, which was published with the template `old`, cannot use this version's form of
    /// it on a channel. Returns `None` if it can.
    pub fn correction_obstacle(
        &self,
        journey: &Journey,
        step: &MessageStep,
        old: &Template,
        channel: &ChannelId,
    ) -> Option<String> {
        let Some(new) = self.templates.get(&step.template) else { return Some("it was deleted".to_owned()) };
        let is_unfit = |(name, variable): &(&String, &TemplateVariable)| {
            if step.vars.contains_key(*name) {
                old.variables.get(*name).is_some_and(|old| !old.has_same_source(variable))
            } else {
                variable.is_required()
            }
        };
        if let Some((name, _)) = new.variables.iter().find(is_unfit) {
            Some(format!("their step does not supply the variable `{name}` that it needs"))
        } else if step.guard.as_ref().is_some_and(|guard| guard.reads().vars) && !new.has_variables_of(old) {
            Some("the guard of their step may read a variable that has changed".to_owned())
        } else if let Some(sum) = self.lacking_sum(journey, &step.template) {
            Some(format!("their digest does not add up `{sum}`"))
        } else if old.content.subject.is_some() && new.content.subject.is_none() {
            Some("it has no subject".to_owned())
        } else if step.to.is_some() && new.codes().next().is_some() {
            Some("it would give a single-use code to another recipient".to_owned())
        } else {
            self.opt_out_obstacle(journey, step, channel, true).map(|obstacle| obstacle.to_string())
        }
    }
}
