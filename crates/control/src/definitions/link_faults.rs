//! Links that lead to the cluster: to unsubscribe, as templates print them, and tracked ones.

use baton_journey::document::Document;
use baton_journey::publish::check_links;
use baton_journey::step::{Step, StepKind};
use baton_ports::errors::DefinitionsError;

use super::{Compiled, DefinitionStore, invalid};

impl DefinitionStore {
    /// Refuses what no message could print. Says what messages lack as this node is configured.
    pub(super) fn check_links(
        &self,
        compiled: &Compiled,
        whole: &[Document],
        changed: &[Document],
    ) -> Result<Vec<String>, DefinitionsError> {
        let Compiled { definitions, templates } = compiled;
        let prints_link = |template: &_| templates.prints_link(template);
        check_links(whole, changed, definitions, &prints_link).map_err(|errors| invalid(&errors))?;
        let without = definitions.templates.keys().filter(|template| !self.has_links && prints_link(template));
        let without = without.map(|template| format!("`{template}`")).collect::<Vec<_>>().join(", ");
        let wanted = "these messages will fail until `public.url` is configured on the nodes";
        let warning = (!without.is_empty()).then(|| format!("`unsubscribe_url` is used by {without}: {wanted}"));
        let tracked = definitions.templates.values().filter(|template| !self.has_links && template.tracking.is_some());
        let untracked = tracked.map(|template| {
            format!("`{}` will not be tracked until `public.url` is configured on the nodes", template.id)
        });
        let steps =
            definitions.journeys.values().flat_map(|journey| journey.steps.iter().map(|step| (&journey.id, step)));
        let asks = |step: &Step| matches!(&step.kind, StepKind::Message(message) if message.ask.is_some() || message.confirm.is_some());
        let unlinked = steps.filter(|(_, step)| !self.has_links && asks(step)).map(|(journey, step)| {
            format!(
                "`{journey}/{}` has no links to answer or confirm until `public.url` is configured on the nodes",
                step.id
            )
        });
        Ok(warning.into_iter().chain(untracked).chain(unlinked).collect())
    }
}
