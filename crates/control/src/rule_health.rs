//! Tracks the documents whose rules exceeded their evaluation budget on this node, for `baton cluster health`, the
//! metrics and the log.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use baton_model::ids::DefinitionsVersion;
use baton_model::text_id::CustomerId;
use baton_ports::clock::{Clock, MachineTime};
use baton_telemetry::Metrics;

use crate::definitions::DefinitionStore;

/// A document is reported for this long after its last failure, or until the next publish.
const REPORTED_FOR: Duration = Duration::from_hours(1);

/// The minimum time between two log lines about one document.
const LOG_INTERVAL: Duration = Duration::from_mins(1);

/// The most documents that are reported at once. Further ones are reported once others have been fixed.
const DOCUMENTS_MAX: usize = 100;

/// The documents whose rules have recently failed.
pub struct FailingRules {
    definitions: Arc<DefinitionStore>,
    clock: Arc<dyn Clock>,
    metrics: Arc<Metrics>,
    by_document: Mutex<BTreeMap<String, DocumentFailures>>,
}

/// How many decisions a document's rules have failed in under one version, and when that last happened and was logged.
struct DocumentFailures {
    decisions: u64,
    version: DefinitionsVersion,
    last: MachineTime,
    logged: MachineTime,
}

impl FailingRules {
    /// Starts without failures.
    pub fn new(definitions: Arc<DefinitionStore>, clock: Arc<dyn Clock>, metrics: Arc<Metrics>) -> Self {
        Self { definitions, clock, metrics, by_document: Mutex::default() }
    }

    /// Records that a rule of a document, such as `segment buyers`, was too expensive to evaluate in one decision.
    pub fn record_failure(&self, document: &str, customer: &CustomerId) {
        let now = self.clock.machine_now();
        let version = self.definitions.version();
        let mut all = self.recent();
        if all.len() >= DOCUMENTS_MAX && !all.contains_key(document) {
            return;
        }
        let failing = all.entry(document.to_owned()).or_insert(DocumentFailures {
            decisions: 0,
            version,
            last: now,
            logged: now,
        });
        failing.decisions += 1;
        failing.last = now;
        self.metrics.rules.set_failing(document, true);
        if failing.decisions == 1 || now.since(failing.logged) >= LOG_INTERVAL {
            failing.logged = now;
            tracing::error!(
                document,
                customer = %customer.pseudonym(),
                decisions = failing.decisions,
                "a rule is too expensive"
            );
        }
    }

    /// One line for each failing document.
    pub fn problems(&self) -> Vec<String> {
        let line = |(document, failing): (&String, &DocumentFailures)| {
            format!(
                "{document}: a rule is too expensive, so messages that depend on it are withheld (decisions: {}); \
                 simplify its filter or shorten its window",
                failing.decisions
            )
        };
        self.recent().iter().map(line).collect()
    }

    /// Stops reporting the documents that no longer fail.
    pub fn expire(&self) {
        drop(self.recent());
    }

    fn recent(&self) -> MutexGuard<'_, BTreeMap<String, DocumentFailures>> {
        let now = self.clock.machine_now();
        let version = self.definitions.version();
        let mut all = self.by_document.lock().unwrap_or_else(PoisonError::into_inner);
        all.retain(|document, failing| {
            let is_recent = failing.version == version && now.since(failing.last) < REPORTED_FOR;
            if !is_recent {
                self.metrics.rules.set_failing(document, false);
            }
            is_recent
        });
        all
    }
}
