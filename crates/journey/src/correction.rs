//! Whether the message step of an earlier version can use a corrected template. An enrolment that is pinned to its
//! version keeps only its steps.

use baton_model::text_id::{ChannelId, JourneyId, TemplateId};

use crate::definitions::Definitions;
use crate::document::DocumentKind;
use crate::journey::Journey;
use crate::step::message::MessageStep;
use crate::template::{Template, TemplateContent, TemplateVariable};

impl Definitions {
    /// Whether a template, or one that it renders, differs from its form in `earlier`.
    pub fn has_corrected(&self, earlier: &Self, id: &TemplateId) -> bool {
        let mut names = vec![(DocumentKind::Template, id.to_string())];
        let mut checked = 0;
        while let Some(name) = names.get(checked).cloned() {
            if self.templates.get(name.1.as_str()) != earlier.templates.get(name.1.as_str()) {
                return true;
            }
            for (_, used) in self.references.referenced_documents(&name) {
                if used.0 == DocumentKind::Template && !names.contains(&used) {
                    names.push(used);
                }
            }
            checked += 1;
        }
        false
    }

    /// Whether texts have moved between the templates of a journey since `earlier`, to or from the template `id`. That
    /// happens when steps that contain their templates are renumbered, and it is no correction.
    pub fn has_moved_text(&self, earlier: &Self, journey: &JourneyId, id: &TemplateId) -> bool {
        let has_left = |from: &Self, to: &Self| {
            let text = from.content(id);
            let has_gained = |other| to.content(other) == text && from.content(other) != text;
            let mut messages = to.journeys.get(journey).into_iter().flat_map(|journey| journey.messages());
            to.content(id) != text && messages.any(|(_, message)| has_gained(&message.template))
        };
        has_left(earlier, self) || has_left(self, earlier)
    }

    fn content(&self, id: &TemplateId) -> Option<&TemplateContent> {
        self.templates.get(id).map(|template| &*template.content)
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
        } else if old.content.subject.is_some() && new.content.subject.is_none() {
            Some("it has no subject".to_owned())
        } else if step.to.is_some() && new.codes().next().is_some() {
            Some("it would give a single-use code to another recipient".to_owned())
        } else {
            self.opt_out_obstacle(journey, step, channel, true).map(|obstacle| obstacle.to_string())
        }
    }
}
