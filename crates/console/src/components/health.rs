//! Shows the cluster's health warnings, and its alarms and kill switches with the changes that preceded each.

use std::time::Duration;

use baton_model::number::format_duration;
use baton_wire::health;
use baton_wire::kill_switch;
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::admin::v1::Finding;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::source_service_client::SourceServiceClient;
use maud::{Html, html};
use tonic::Status;

use super::changes;
use super::clock::TimeFormatter;
use super::forms::PageContext;
use super::text::{count_with_noun, is_blank, prose};
use crate::actions::FormAction;
use crate::api::with_timeout;
use crate::page_url::PageUrl;
use crate::visitor::ConsoleVisitor;

/// Limits how long a page about an unhealthy cluster waits for a node that is down.
pub(crate) const HEALTH_TIMEOUT: Duration = Duration::from_secs(2);

/// How far back from an alarm changes are shown, and how many.
const LOOKBACK_SECONDS: u64 = 24 * 3_600;
const CHANGES_MAX: usize = 5;

pub(crate) struct HealthPanel {
    pub(crate) cluster: admin::Cluster,
    findings: Vec<Finding>,
    /// The statistics of all journeys. Empty unless a kill switch is on, and the user may read them.
    stats: pb::StatsResponse,
    /// The newest entries of the audit log, if the user may read it.
    pub(crate) audit: Result<Vec<admin::AuditEntry>, Status>,
    now: i64,
}

impl HealthPanel {
    pub(crate) async fn load(visitor: &ConsoleVisitor) -> Result<Self, Status> {
        let api = &visitor.api;
        let now = visitor.api.node.wall_now();
        let mut cluster = api.cluster();
        let mut sources = SourceServiceClient::new(api.clone());
        let audit = async {
            Ok::<_, Status>(
                api.cluster()
                    .get_audit_log(with_timeout(HEALTH_TIMEOUT, admin::GetAuditLogRequest::default()))
                    .await?
                    .into_inner()
                    .entries,
            )
        };
        let (cluster, sources, audit) = futures::join!(
            cluster.get_cluster(admin::GetClusterRequest {}),
            sources.list(with_timeout(HEALTH_TIMEOUT, pb::ListSourcesRequest::default())),
            audit
        );
        let cluster = cluster?.into_inner();
        let mut findings = health::findings(&cluster);
        findings.extend(sources.iter().flat_map(|sources| health::of_sources(sources.get_ref(), now)));
        let mut stats = pb::StatsResponse::default();
        if !cluster.kill_switches.is_empty() {
            let request = with_timeout(HEALTH_TIMEOUT, pb::StatsRequest::default());
            stats = api.journeys().stats(request).await.map_or_default(tonic::Response::into_inner);
        }
        Ok(Self { cluster, findings, stats, audit, now: now.as_second() })
    }

    pub(crate) fn pill(&self) -> Html {
        html! { @if self.findings.is_empty() { span.pill.good { "healthy" } } @else { span.pill.bad { "unhealthy" } } }
    }

    /// Returns the events and the messages per second, each as `(value, label)`.
    pub(crate) fn rates(&self) -> [(String, &'static str); 2] {
        let rate = |of: fn(&admin::Node) -> f64| {
            let sum: f64 = self.cluster.nodes.iter().map(of).sum();
            super::text::decimal(sum, usize::from(sum > 0.0 && sum < 10.0))
        };
        [
            (rate(|node| node.events_per_second), "events per second"),
            (rate(|node| node.messages_per_second), "messages per second"),
        ]
    }

    /// Renders one line that says that the cluster is healthy, or names its faults.
    pub(crate) fn summary(&self) -> Html {
        let nodes = &self.cluster.nodes;
        let ready = nodes.iter().filter(|node| node.ready).count();
        let archive = self.cluster.archive.as_ref().filter(|archive| archive.restorable_time.is_some());
        html! { p.health.good[self.findings.is_empty()].bad[!self.findings.is_empty()] {
            @if self.findings.is_empty() {
                span { b { "The cluster is healthy" } span.soft {
                    " · " (ready) " of " (count_with_noun(nodes.len() as u64, "node")) " ready"
                    @if let Some(archive) = archive { " · backed up " (format_duration(archive.age_seconds)) " ago" }
                } }
            } @else {
                span { b { "The cluster is unhealthy" } @for finding in &self.findings { " · " (prose(&finding.text)) } }
            }
            a.action href=(PageUrl::new("cluster")) { "Cluster" }
        } }
    }

    /// Renders each fault with the changes before it, followed by the [notices](Self::notices).
    pub(crate) fn alarms(&self, context: PageContext<'_>) -> Html {
        html! {
            @for (index, Finding { text, since_time, .. }) in self.findings.iter().enumerate() {
                div.note.alarm.bad { p { (prose(text)) } (self.preceding_changes(&format!("alarm{index}"), since_time.map(|since| since.seconds))) }
            }
            (self.notices(context))
        }
    }

    /// Renders the warnings about delivery, and the kill switches that are on.
    pub(crate) fn notices(&self, context: PageContext<'_>) -> Html {
        html! {
            @for warning in health::delivery_warnings(&self.cluster) {
                div.note.wait { p { (prose(&warning)) } }
            }
            @for (index, switch) in self.cluster.kill_switches.iter().enumerate() {
                div.note.alarm.wait {
                    div.apart {
                        p {
                            b { bdi { (kill_switch::subject(switch)) } " is paused" } " until "
                            @if switch.until.is_some() { (TimeFormatter::UTC.full(switch.until)) } @else { (kill_switch::condition(switch)) }
                            " by " bdi { (switch.by) } ": " bdi { (switch.reason) }
                            @if let Some(expiry) = kill_switch::expiry(switch, &self.stats) { br; (prose(&expiry)) }
                        }
                        (context.button(FormAction::DisableKillSwitch, &[("id", &switch.scope)], "Resume"))
                    }
                    (self.preceding_changes(&format!("switch{index}"), switch.since.map(|since| since.seconds.min(self.now))))
                }
            }
        }
    }

    /// Renders the changes and node starts in the day before `since` (Unix seconds), or before now.
    fn preceding_changes(&self, id: &str, since: Option<i64>) -> Html {
        let since = since.unwrap_or(self.now);
        let earlier_by = |at: i64| u64::try_from(since - at).ok().filter(|seconds| *seconds <= LOOKBACK_SECONDS);
        let entries = self
            .audit
            .iter()
            .flatten()
            .filter(|entry| entry.refused.is_empty() && earlier_by(entry.at.unwrap_or_default().seconds).is_some());
        let running = self.cluster.nodes.iter().filter(|node| !node.version.is_empty());
        let starts =
            running.filter_map(|node| Some((node, earlier_by(self.now.saturating_sub_unsigned(node.uptime_seconds))?)));
        let lines = html! {
            @for entry in entries.take(CHANGES_MAX) { (changes::entry(entry, false)) }
            @for (node, seconds) in starts {
                li.item {
                    "Node " (node.id) " started with version " (node.version) ", " (format_duration(seconds)) " earlier"
                }
            }
        };
        let until =
            jiff::Timestamp::from_second(since).map_or_default(|since| since.strftime("%Y-%m-%dT%H:%M").to_string());
        html! { details.before id=(id) {
            summary { "Changes leading up to this" }
            @if !is_blank(&lines) { ul.inset { (lines) } }
            @match &self.audit {
                Ok(_) => p {
                    a href=(PageUrl::new("audit").with("until", &until)) { "View the audit log up to that time" }
                },
                Err(status) => p.soft { (prose(status.message())) },
            }
        } }
    }
}
