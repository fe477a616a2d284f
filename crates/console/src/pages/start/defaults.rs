//! The first step that asks for the company's defaults. The time zone is a setting of the cluster, the tracking of new
//! emails is part of the brand, and revenue is a document of its own.

use baton_journey::text::edit::{self, NotEditableError};
use baton_journey::text::path::DocumentPath;
use baton_wire::pb::admin::v1 as admin;
use maud::{Html, html};
use serde_json::{Value, json};
use tonic::Status;

use super::save::PURPOSE;
use crate::components::time_zones::{city, zone_options};
use crate::editor::starters::revenue;
use crate::page_url::PageUrl;
use crate::visitor::ConsoleVisitor;

/// The brand's field for the tracking of new emails.
pub(super) const TRACKING: &str = "track_new_emails";

const SET_SETTINGS: &str = "/baton.admin.v1.ClusterService/SetSettings";

/// The value and the label of each choice, and whether it tracks opens and clicks.
const TRACKING_CHOICES: [(&str, &str, [bool; 2]); 4] = [
    ("both", "Opens and clicks", [true, true]),
    ("clicks", "Only clicks", [false, true]),
    ("opens", "Only opens", [true, false]),
    ("none", "Nothing", [false, false]),
];

pub(super) async fn inputs(
    visitor: &ConsoleVisitor,
    brand: &Value,
    settings: &admin::Settings,
) -> Result<Html, Status> {
    let zone = &settings.fallback_zone;
    let tracking = brand.get(TRACKING);
    let current = tracking.map(|tracking| ["opens", "clicks"].map(|field| tracking[field] == true));
    let mut purposes = visitor.api.ids("Purpose").await?;
    if purposes.is_empty() {
        purposes.push(PURPOSE.to_owned());
    }
    let consent = brand[TRACKING]["consent"].as_str().unwrap_or(PURPOSE);
    let has_revenue = !visitor.api.ids("Revenue").await?.is_empty();
    Ok(html! {
        @if brand.is_null() { label { "Your company" input name="company" required maxlength="100"; } }
        @if visitor.may_call(SET_SETTINGS) {
            // Until a zone is chosen, the browser script suggests its own.
            label { "Your time zone" select name="zone" data-suggest-zone[zone == "UTC" && tracking.is_none()] { (zone_options(zone)) } }
        } @else {
            p { "Your time zone is " (city(zone)) ". An administrator can change it here." }
        }
        p.hint { "Schedules and quiet hours use it for customers whose own zone is unknown, and so do the days of reports." }
        div.row {
            label { "New emails track" select name="tracking" required {
                option value="" { "Choose…" }
                @for (value, label, tracked) in TRACKING_CHOICES { option value=(value) selected[current == Some(tracked)] { (label) } }
            } }
            label { "If the customer consents to" select name="consent" {
                @for purpose in &purposes { option value=(purpose) selected[purpose == consent] { (purpose) } }
            } }
        }
        @if has_revenue {
            p { "New campaigns measure " a href=(PageUrl::editor("Revenue", "default")) { "revenue" } "." }
        } @else {
            div.row {
                label { "Currency of your orders" input name="currency" placeholder="EUR" pattern="[A-Za-z]{3}"; }
                label { "Order event" input name="event" value="Order Completed" maxlength="200"; }
            }
            div.row {
                label { "Property with the amount" input name="amount" value="total" maxlength="200"; }
                label { "Property with the order id" input name="order_id" placeholder="order_id" maxlength="200"; }
            }
            p.hint { "With a currency, new campaigns measure revenue. Leave it empty if your shop sends Baton no orders." }
        }
    })
}

/// Returns the brand with the chosen tracking.
pub(super) fn with_tracking(brand: &str, form: &PageUrl) -> Result<String, NotEditableError> {
    let chosen = TRACKING_CHOICES.into_iter().find(|(value, ..)| *value == form.get("tracking"));
    let [opens, clicks] = chosen.map_or_default(|(.., tracked)| tracked);
    let tracking = json!({"opens": opens, "clicks": clicks, "consent": form.get("consent")});
    edit::set(brand, &DocumentPath::root().field(TRACKING), &tracking)
}

/// Returns the `Revenue` document, if the form defines one.
pub(super) fn revenue_document(form: &PageUrl) -> Result<Option<String>, NotEditableError> {
    let [currency, event, amount, order_id] =
        ["currency", "event", "amount", "order_id"].map(|name| form.get(name).trim());
    (!currency.is_empty()).then(|| revenue(&currency.to_uppercase(), event, amount, order_id)).transpose()
}

pub(super) async fn save_zone(visitor: &ConsoleVisitor, form: &PageUrl) -> Result<(), Status> {
    let mut cluster = visitor.api.cluster();
    let current = cluster.get_settings(admin::GetSettingsRequest {}).await?.into_inner().fallback_zone;
    if !["", &current].contains(&form.get("zone")) {
        let fallback_zone = Some(form.get_owned("zone"));
        cluster
            .set_settings(admin::SetSettingsRequest { fallback_zone, by: visitor.name.clone(), ..Default::default() })
            .await?;
    }
    Ok(())
}
