//! Finds the messages whose recipients could not opt out, or whose copies would let another person opt out for them.
//! A publish refuses such a message. If it is already stored, it waits, and health says what to change.

use std::fmt;

use baton_model::brand::Text;
use baton_model::language::Language;
use baton_model::send::Category;
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::{ChannelId, TemplateId};
use jiff::Timestamp;

use crate::binding::ValueBinding;
use crate::definitions::Definitions;
use crate::journey::Journey;
use crate::step::message::MessageStep;

/// Why a message must not be sent as it is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OptOutObstacle {
    /// It is a marketing email, and the node cannot make links.
    NoPublicUrl,
    /// It is marketing to a computed address.
    OtherRecipient,
    /// Its copies would have the customer's unsubscribe link.
    Copies,
}

impl fmt::Display for OptOutObstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NoPublicUrl => {
                "a marketing email needs an unsubscribe link: configure `public.listen` and `public.url` on the nodes"
            }
            Self::OtherRecipient => {
                "this marketing message goes to a person who has not consented, and has no unsubscribe link: remove \
                 `to`, or move a note for your own staff to a `service` journey"
            }
            Self::Copies => {
                "a copy contains the customer's unsubscribe link, so its reader can unsubscribe them: replace `cc` \
                 and `bcc` by a second step with `to`"
            }
        })
    }
}

impl Definitions {
    /// Returns why a message of the journey must not be sent on a channel. `has_links` is whether the node has a public
    /// URL.
    pub fn opt_out_obstacle(
        &self,
        journey: &Journey,
        message: &MessageStep,
        channel: &ChannelId,
        has_links: bool,
    ) -> Option<OptOutObstacle> {
        let is_marketing = journey.category == Category::Marketing;
        let email = self.templates.get(&message.template).map(|template| &template.content.email);
        let is_email = self.taxonomy.channels.get(channel).is_some_and(|it| it.kind == ChannelKind::Email);
        let mut copies = email.filter(|_| is_email).into_iter().flat_map(|email| email.cc.iter().chain(&email.bcc));
        if let Some(to) = &message.to {
            let is_computed = matches!(to, ValueBinding::Expression(_)) || copies.any(|liquid| liquid.contains('{'));
            // The sign-up form asks the address itself for its consent.
            return (is_marketing && is_computed && message.confirm.is_none())
                .then_some(OptOutObstacle::OtherRecipient);
        }
        if !is_email || message.topic.is_none() {
            None
        } else if is_marketing && !has_links {
            Some(OptOutObstacle::NoPublicUrl)
        } else {
            copies.next().map(|_| OptOutObstacle::Copies)
        }
    }

    /// Describes the first message of each running journey that has an [obstacle](Self::opt_out_obstacle).
    pub fn withheld_messages(&self, has_links: bool, now: Timestamp) -> Vec<String> {
        let describe = |journey: &Journey| {
            let (step, obstacle) = journey.messages().find_map(|(step, message)| {
                let mut channels = message.channels.iter();
                Some((step, channels.find_map(|channel| self.opt_out_obstacle(journey, message, channel, has_links))?))
            })?;
            // The last messages of a broadcast wait for as long as they may be deferred.
            let is_over = self.has_ended(journey, journey.max_defer.before(now, &jiff::tz::TimeZone::UTC));
            (!is_over).then(|| format!("the messages of `{}/{step}` wait, because {obstacle}", journey.id))
        };
        self.journeys.values().filter_map(|journey| describe(journey)).collect()
    }

    /// Returns the text of the link that is added to a marketing email, in the language in which it is rendered.
    pub fn unsubscribe_label(&self, template: &TemplateId, recipient: Option<&Language>) -> Option<String> {
        let translation = self.templates.get(template)?.translation_for(recipient);
        let language = translation.or_else(|| self.brand.language.clone()).or_else(|| Language::new("en"))?;
        Some(self.brand.text(Text::FooterLink, &language).to_owned())
    }
}
