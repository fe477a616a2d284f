//! Takes the single-use codes of a message. A code never returns to its pool, so none is taken for a message that would
//! not show it to anyone.

use baton_customer::DeliveryPermit;
use baton_governance::AttemptOutcome;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::taxonomy::ChannelKind;
use baton_model::value::Fields;

use super::{AttemptJob, provider_reason};

impl AttemptJob {
    /// Replaces each sample code among a message's `items` by the enrolment's code, or else removes it.
    pub(super) async fn replace_sample_codes(
        &self,
        permit: &DeliveryPermit,
        items: &mut Fields,
    ) -> Result<(), AttemptOutcome> {
        let definitions = self.definitions(permit.template_version);
        let Some(template) = definitions.as_ref().and_then(|definitions| definitions.templates.get(&permit.template))
        else {
            return Err(AttemptOutcome::NotAttempted(provider_reason("its template is not on this node".to_owned())));
        };
        let (shown, hidden): (Vec<_>, Vec<_>) = template.codes().partition(|(name, _)| self.shows(permit, items, name));
        items.retain(|name, _| hidden.iter().all(|(hidden, _)| *hidden != name));
        if shown.is_empty() {
            return Ok(());
        }
        let screening = self.screening(permit);
        if let Some(reason) = self.ports.courier.refusal(&self.customer, &permit.channel, &screening).await {
            return Err(AttemptOutcome::Refused(reason));
        }
        if let Some(copy) = self.broadcast_copy(permit) {
            // A message that cannot be rendered must not take the broadcast from another customer.
            let mut sample = permit.clone();
            sample.vars.extend(items.clone());
            self.render(sample, None)?;
            self.claim_address(copy, &screening).await?;
        }
        for (name, pool) in shown {
            let reason = match self.ports.codes.take(pool.clone(), permit.enrolment).await {
                Ok(Some(code)) => {
                    items.insert(name.clone(), code.as_str().into());
                    continue;
                }
                Ok(None) => Reason::new(ReasonCode::NoCode, format!("the pool `{pool}` has no code left")),
                Err(error) => provider_reason(format!("cannot take a code from the pool `{pool}`: {error}")),
            };
            return Err(AttemptOutcome::NotAttempted(reason));
        }
        Ok(())
    }

    /// Returns `false` if an email is the same whatever the variable is, as when a condition hides its block. All other
    /// channels deliver the variables themselves.
    fn shows(&self, permit: &DeliveryPermit, items: &Fields, name: &str) -> bool {
        let with_code = |code: &str| {
            let mut permit = permit.clone();
            permit.reveal();
            permit.vars.extend(items.clone());
            permit.vars.insert(name.to_owned(), code.into());
            self.render(permit, None).ok().map(|delivery| delivery.message)
        };
        self.kind != Some(ChannelKind::Email)
            || with_code("A").zip(with_code("B")).is_none_or(|(one, other)| one != other)
    }
}
