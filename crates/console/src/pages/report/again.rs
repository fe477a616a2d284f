//! The dialog that makes a draft for the recipients who did not open a broadcast.

use baton_wire::pb::v1 as pb;
use baton_wire::rates::{RateKind, open_rate};
use maud::{Html, html};

use super::opens::unopened;
use super::{ReportView, people};
use crate::actions::FormAction;
use crate::components::forms::PageContext;
use crate::editor::starters::NAME_CHARS_MAX;
use crate::pages::journey::variants;

const TITLE: &str = "Send again to those who did not open";
const NAME_SUFFIX: &str = " again";

pub(super) fn button() -> Html {
    html! { button.primary popovertarget="again" { (TITLE) } }
}

/// Returns `None` if opens are not tracked, every recipient has opened it, or the user may not create a draft. The
/// counts are those of the whole broadcast, whichever variant the page shows.
pub(super) fn dialog(
    context: PageContext<'_>,
    view: &ReportView<'_>,
    name: &str,
    journey: &pb::Journey,
) -> Option<Html> {
    let rates = &view.broadcast.rates;
    open_rate(rates)
        .filter(|rate| rate.count < rate.base && context.visitor.may_call(FormAction::CreateDraft.method()))?;
    let machines = RateKind::OpenedByMachines.find(rates).map_or(0, |rate| rate.count);
    let name: String = name.chars().take(NAME_CHARS_MAX - NAME_SUFFIX.len()).chain(NAME_SUFFIX.chars()).collect();
    let inputs = html! { div.fields {
        h2 #again-title { (TITLE) }
        p {
            "This makes a draft for up to " b { (people(unopened(rates))) } ". It leaves out recipients who have not "
            "agreed to tracking. Nothing is sent before you review it."
        }
        label { "Name of the new broadcast" input name="name" value=(name) required maxlength=(NAME_CHARS_MAX); }
        // One subject for all variants could defeat an A/B test.
        @if variants(journey).next().is_none() {
            label { "New subject" input name="subject" placeholder="The same as before" maxlength="250"; }
        }
        @if machines > 0 { label.tick {
            input type="checkbox" name="machines" value="1";
            span {
                "Add the " (people(machines)) " whose email only a machine opened" small {
                    "Some of them have read it."
                }
            }
        } }
        div.acts {
            button type="button" popovertarget="again" popovertargetaction="hide" { "Cancel" }
            button.primary { "Create the draft" }
        }
    } };
    let about = [("kind", "Broadcast"), ("original", &journey.id), ("again", "1")];
    Some(html! {
        div #again.prompt popover role="dialog" aria-labelledby="again-title" {
            (context.form(FormAction::CreateDraft, &about, &inputs))
        }
    })
}
