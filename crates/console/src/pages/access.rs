//! The API keys with which colleagues log in. A new key is shown once, in the response to its form, and so is never
//! part of a URL.

use axum::http::StatusCode;
use baton_model::access::{Principal, Role};
use baton_wire::pb::admin::v1 as admin;
use maud::{Html, html};

use super::{ConsolePage, NavSection, PageResponse};
use crate::actions::FormAction;
use crate::components::clock::TimeFormatter;
use crate::components::forms::{PageContext, RejectedForm, input_name, inputs_of_kind};
use crate::components::scan::table;
use crate::error::ConsoleError;
use crate::login;
use crate::page_url::PageUrl;
use crate::visitor::ConsoleVisitor;

/// The roles that may use the console, each with what it adds to reading.
const ROLES: [(Role, &str); 6] = [
    (Role::Read, "Sees everything, including customers, and changes nothing"),
    (Role::Author, "Writes and sends campaigns, and adds and imports customers"),
    (Role::Approver, "Edits and tags customers, answers conversations, and decides approvals"),
    (Role::Privacy, "Exports and erases customers"),
    (Role::Operator, "Runs the cluster, and does support work"),
    (Role::Admin, "Does all of these, and manages keys"),
];

/// How long a key can be valid, in days. 0 is until it is revoked.
const LIFETIMES: [(u16, &str); 4] = [(0, "Until it is revoked"), (7, "1 week"), (90, "90 days"), (365, "1 year")];

/// The kind of the inputs that choose a role.
const ROLE: &str = "role";

pub(super) async fn show(context: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    page(context, &html! {}, None).await
}

pub(crate) async fn create(context: PageContext<'_>, form: &PageUrl) -> Result<PageResponse, ConsoleError> {
    let page = match create_key(context.visitor, form).await {
        Ok(issued) => page(context, &secret(&issued), None).await,
        Err(problem) if problem.status() == StatusCode::FORBIDDEN => Err(problem),
        Err(problem) => page(context, &html! {}, Some(RejectedForm { form, problem })).await,
    };
    page.map(PageResponse::Page)
}

async fn create_key(visitor: &ConsoleVisitor, form: &PageUrl) -> Result<admin::IssuedKey, ConsoleError> {
    let roles: Vec<_> = inputs_of_kind(form, ROLE).map(|(role, _)| role).collect();
    if roles.is_empty() {
        return Err(ConsoleError::new(StatusCode::BAD_REQUEST, "Choose at least one role."));
    }
    let request = admin::CreateKeyRequest {
        by: visitor.name.clone(),
        name: form.get("name").trim().to_owned(),
        roles,
        lifetime_ms: i64::from(form.number::<u16>("days")) * 86_400_000,
        ..Default::default()
    };
    Ok(visitor.api.access().create_key(request).await?.into_inner())
}

async fn page(
    context: PageContext<'_>,
    notice: &Html,
    rejected: Option<RejectedForm<'_>>,
) -> Result<ConsolePage, ConsoleError> {
    let visitor = context.visitor;
    let body = if visitor.principal == Principal::Anonymous {
        without_login(context)
    } else if visitor.may_call(FormAction::CreateKey.method()) {
        // A failure of the list must not cost the only view of a new key.
        let listed = visitor.api.access().list_keys(admin::ListKeysRequest {}).await;
        html! {
            (notice)
            @if !visitor.api.node.gatekeeper().is_secured() {
                p.note.wait { "This cluster is not secured, so anyone who can reach it has full access without a key." }
            }
            div.with-side {
                section #keys.sheet {
                    h2 { "Keys" }
                    @match listed {
                        Ok(listed) => (keys(context, &listed.get_ref().keys)),
                        Err(status) => (ConsoleError::from(status).alert()),
                    }
                }
                aside.sheet aria-label="New key" { h2 { "Invite a colleague" } (new_key_form(context, rejected.as_ref())) }
            }
        }
    } else {
        context.unless_allowed(FormAction::CreateKey, "You need the admin role to see and create keys.")
    };
    Ok(ConsolePage::new(NavSection::Access, "Access", body)
        .subtitle("The keys with which colleagues and services log in."))
}

/// Even an unsecured cluster lets only an administrator manage keys, because they outlast securing it.
fn without_login(context: PageContext<'_>) -> Html {
    html! { div.with-side {
        section.sheet.fields {
            h2 { "Colleagues need no key yet" }
            p {
                "This cluster is not secured, so anyone who can reach it has full access. To invite a colleague, send \
                 them the address of this console."
            }
            p {
                "To give each colleague a key with its own roles, log in as an administrator. Whoever runs Baton creates \
                 the first key on the machine of a node, with "
                code { "baton key create NAME --role admin --endpoint unix:DATA_DIRECTORY/admin.sock" } "."
            }
        }
        aside.sheet.fields aria-label="Log in" { h2 { "Log in" } (login::form(&*context.visitor.api.node, context.page)) }
    } }
}

fn secret(issued: &admin::IssuedKey) -> Html {
    html! { section.sheet.fields role="status" {
        h2 { "The key for " bdi { (issued.key.as_ref().map_or("", |key| &key.name)) } }
        p { code #secret { (issued.secret) } }
        p.note.wait {
            "Copy it now, because it is not shown again. Pass it on privately, with the address of this console. Your \
             colleague enters it there to log in."
        }
    } }
}

fn keys(context: PageContext<'_>, keys: &[admin::Key]) -> Html {
    let is_own = |name: &str| matches!(&context.visitor.principal, Principal::Key(key) if key.name.as_str() == name);
    let time = |at: Option<_>| html! { @if at.is_some() { (TimeFormatter::UTC.date(at)) } @else { "Never" } };
    let terms = html! { p.hint { "Everyone who uses this key loses access at once. This cannot be undone." } };
    let rows = html! { @for key in keys { tr {
        td {
            b { (key.name) } " "
            // Revoking their own key could leave an administrator without a way back in.
            @if is_own(&key.name) { span.pill.now { "yours" } }
            @else { (context.confirmed(FormAction::RevokeKey, &[("id", &key.name)], "Revoke", &terms)) }
        }
        td { @if key.browser { "browser key" } @else if key.roles.is_empty() { "metrics only" } @else { (key.roles.join(", ")) } }
        td.soft { (time(key.last_use_time)) }
        td.soft { (time(key.expire_time)) }
    } } };
    table(&["Name", "Roles", "Last used", "Expires"], &rows)
}

fn new_key_form(context: PageContext<'_>, rejected: Option<&RejectedForm<'_>>) -> Html {
    let typed = |name: &str| rejected.map_or("", |rejected| rejected.form.get(name));
    let inputs = html! { div.fields {
        @if let Some(rejected) = rejected { (rejected.problem.alert()) }
        label { "Name of the key" input name="name" value=(typed("name")) required maxlength="64" placeholder="mara@shop.example" autocomplete="off"; }
        div.fields role="group" aria-label="Roles" { @for (role, description) in ROLES {
            @let name = input_name(ROLE, role.as_str());
            label.tick {
                input type="checkbox" name=(name) value="1" checked[!typed(&name).is_empty()];
                span { b { (role.as_str()) } br; span.hint { (description) } }
            }
        } }
        p.hint { "A marketer usually needs both author and approver." }
        label { "Valid for" select name="days" { @for (days, text) in LIFETIMES {
            option value=(days) selected[typed("days") == days.to_string()] { (text) }
        } } }
        p { button.primary { "Create key" } }
    } };
    context.form(FormAction::CreateKey, &[], &inputs)
}
