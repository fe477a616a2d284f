//! Renders action forms, which are shown only to users who may submit them, and the filters of lists.

use baton_wire::pb::v1 as pb;
use maud::{Html, html};

use crate::actions::FormAction;
use crate::error::ConsoleError;
use crate::page_url::PageUrl;
use crate::visitor::ConsoleVisitor;

/// The user and the URL of the page being rendered. Its methods render that page's forms.
#[derive(Clone, Copy)]
pub(crate) struct PageContext<'a> {
    pub(crate) visitor: &'a ConsoleVisitor,
    /// The current page, to which its forms redirect.
    pub(crate) page: &'a PageUrl,
}

impl PageContext<'_> {
    /// Renders the form of an action, if the user may perform it. `hidden_fields` identify the action's target, and
    /// `inputs` must end with the button.
    pub(crate) fn form(self, action: FormAction, hidden_fields: &[(&str, &str)], inputs: &Html) -> Html {
        let fields =
            hidden_fields.iter().fold(PageUrl::new(action.name()), |form, (name, value)| form.with(name, value));
        let back = self.page.clone().with("done", "").to_string();
        let fields = fields.with("token", &self.visitor.csrf_token()).with("back", &back);
        html! {
            @if self.visitor.may_call(action.method()) {
                form.act method="post" action=(PageUrl::new(action.name())) {
                    @for (name, value) in fields.fields() { input type="hidden" name=(name) value=(value); }
                    (inputs)
                }
            }
        }
    }

    /// Renders a form that is only a button.
    pub(crate) fn button(self, action: FormAction, hidden_fields: &[(&str, &str)], label: &str) -> Html {
        self.form(action, hidden_fields, &html! { button { (label) } })
    }

    /// Renders a button that opens a form, which requires a reason. `more` appears before that input.
    pub(crate) fn with_reason(
        self,
        action: FormAction,
        hidden_fields: &[(&str, &str)],
        label: &str,
        more: &Html,
    ) -> Html {
        self.confirmed(
            action,
            hidden_fields,
            label,
            &html! { (more) label { "Reason" input name="reason" required maxlength="250"; } },
        )
    }

    /// A button that opens a form with these inputs.
    pub(crate) fn confirmed(
        self,
        action: FormAction,
        hidden_fields: &[(&str, &str)],
        label: &str,
        inputs: &Html,
    ) -> Html {
        let inputs = html! { (inputs) button.primary { (label) } };
        html! {
            @if self.visitor.may_call(action.method()) {
                details.ask { summary.button { (label) "…" } (self.form(action, hidden_fields, &inputs)) }
            }
        }
    }

    /// Renders the form of a temporary action, which requires a reason and a duration.
    pub(crate) fn with_duration(
        self,
        action: FormAction,
        hidden_fields: &[(&str, &str)],
        label: &str,
        terms: &str,
    ) -> Html {
        let durations = [(1, "1 hour"), (8, "8 hours"), (24, "1 day"), (168, "1 week"), (720, "30 days")];
        let is_kill_switch = action == FormAction::EnableKillSwitch;
        let more = html! {
            p.soft { (terms) }
            label { "Duration" select name="hours" {
                @if is_kill_switch { option value="0" { "Until it is resumed" } }
                @for (hours, text) in durations { option value=(hours) selected[hours == 24 && !is_kill_switch] { (text) } }
            } }
        };
        self.with_reason(action, hidden_fields, label, &more)
    }

    /// Renders `text` if the user may not perform the action, to replace the buttons.
    pub(crate) fn unless_allowed(self, action: FormAction, text: &str) -> Html {
        html! { @if !self.visitor.may_call(action.method()) { p.soft { (text) } } }
    }
}

/// Renders a list filter from `(value, label)` options. The value in the URL is always an option, even if it is not
/// published.
pub(crate) fn filter_select<'a>(
    page: &'a PageUrl,
    name: &str,
    label: &str,
    options: impl IntoIterator<Item = (&'a str, &'a str)>,
) -> Html {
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

/// Returns options that use each id as both value and label.
pub(crate) fn id_options(ids: &[String]) -> impl Iterator<Item = (&str, &str)> {
    ids.iter().map(|id| (id.as_str(), id.as_str()))
}

/// Returns an option for each published document of a kind, with its name as the label.
pub(crate) fn document_options<'d>(documents: &'d [pb::Definition], kind: &str) -> Vec<(&'d str, &'d str)> {
    let of_kind = documents.iter().filter(|document| document.kind == kind);
    of_kind
        .map(|pb::Definition { id, name, .. }| (id.as_str(), if name.is_empty() { id } else { name }.as_str()))
        .collect()
}

/// Renders a choice among the published documents of a kind. Nothing is preselected, unless there is only one.
pub(crate) fn document_select(name: &str, documents: &[pb::Definition], kind: &str, chosen: &str) -> Html {
    let options = document_options(documents, kind);
    html! { select name=(name) {
        @if options.len() != 1 { option value="" { "Choose…" } }
        @for (id, label) in options { option value=(id) selected[id == chosen] { (label) } }
    } }
}

/// Returns the name of the input about a column, a trait or a customer. Browsers change quotes and line breaks in
/// names.
pub(crate) fn input_name(kind: &str, subject: &str) -> String {
    format!("{kind}.{}", form_urlencoded::byte_serialize(subject.as_bytes()).collect::<String>())
}

/// Returns the subjects and the values of the submitted inputs that [`input_name`] has named with this kind.
pub(crate) fn inputs_of_kind<'f>(form: &'f PageUrl, kind: &'f str) -> impl Iterator<Item = (String, &'f str)> {
    form.fields().filter_map(move |(name, value)| {
        let encoded = name.strip_prefix(kind)?.strip_prefix('.')?;
        Some((form_urlencoded::parse(encoded.as_bytes()).next()?.0.into_owned(), value.as_str()))
    })
}

/// A form that was not carried out, and why. Its page is shown again with what was typed.
pub(crate) struct RejectedForm<'f> {
    pub(crate) form: &'f PageUrl,
    pub(crate) problem: ConsoleError,
}
