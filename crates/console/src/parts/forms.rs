//! The forms of acts, shown only to those who may send them, and those that narrow a list.

use maud::{Markup, html};

use crate::acts::Act;
use crate::address::Address;
use crate::visitor::Visitor;

/// The forms of one page.
#[derive(Clone, Copy)]
pub(crate) struct Forms<'a> {
    pub(crate) visitor: &'a Visitor,
    /// Where they lead back to.
    pub(crate) page: &'a Address,
}

impl Forms<'_> {
    /// A form about a customer, and something of theirs; `inputs` end with its button.
    pub(crate) fn of(self, act: Act, about: &[(&str, &str)], inputs: &Markup) -> Markup {
        let fields = about.iter().fold(Address::of(act.name()), |form, (name, value)| form.with(name, value));
        let back = self.page.clone().with("done", "").to_string();
        let fields = fields.with("token", &self.visitor.token()).with("back", &back);
        html! {
            @if self.visitor.may(act.method()) {
                form.act method="post" action=(Address::of(act.name())) {
                    @for (name, value) in fields.fields() { input type="hidden" name=(name) value=(value); }
                    (inputs)
                }
            }
        }
    }

    /// One button.
    pub(crate) fn button(self, act: Act, about: &[(&str, &str)], label: &str) -> Markup {
        self.of(act, about, &html! { button { (label) } })
    }

    /// A button that opens a form, which asks why. `more` stands before the question.
    pub(crate) fn with_reason(self, act: Act, about: &[(&str, &str)], label: &str, more: &Markup) -> Markup {
        self.confirmed(
            act,
            about,
            label,
            &html! { (more) label { "Reason" input name="reason" required maxlength="250"; } },
        )
    }

    /// A button that opens a form with these inputs.
    pub(crate) fn confirmed(self, act: Act, about: &[(&str, &str)], label: &str, inputs: &Markup) -> Markup {
        let inputs = html! { (inputs) button.primary { (label) } };
        html! { @if self.visitor.may(act.method()) { details.ask { summary.button { (label) "…" } (self.of(act, about, &inputs)) } } }
    }

    /// A form with a reason for what ends by itself, which also asks for how long.
    pub(crate) fn for_a_while(self, act: Act, about: &[(&str, &str)], label: &str, terms: &str) -> Markup {
        let lengths = [(1, "1 hour"), (8, "8 hours"), (24, "1 day"), (168, "1 week"), (720, "30 days")];
        let more = html! {
            p.soft { (terms) }
            label { "Duration" select name="hours" { @for (hours, text) in lengths { option value=(hours) selected[hours == 24] { (text) } } } }
        };
        self.with_reason(act, about, label, &more)
    }

    /// What somebody who may not decide is told in place of the buttons.
    pub(crate) fn unless_allowed(self, act: Act, text: &str) -> Markup {
        html! { @if !self.visitor.may(act.method()) { p.soft { (text) } } }
    }
}

/// A choice that narrows a list, by value and label. What the address says is among them, published or not.
pub(crate) fn choice<'a>(
    page: &'a Address,
    name: &str,
    label: &str,
    options: impl IntoIterator<Item = (&'a str, &'a str)>,
) -> Markup {
    let chosen = page.get(name);
    let mut options = options.into_iter().collect::<Vec<_>>();
    if !chosen.is_empty() && options.iter().all(|(value, _)| *value != chosen) {
        options.push((chosen, chosen));
    }
    html! {
        label { (label) select name=(name) {
            option value="" { "all" }
            @for (value, text) in options { option value=(value) selected[value == chosen] { (text) } }
        } }
    }
}

/// Ids as options.
pub(crate) fn plain(ids: &[String]) -> impl Iterator<Item = (&str, &str)> {
    ids.iter().map(|id| (id.as_str(), id.as_str()))
}
