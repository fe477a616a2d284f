//! Checks the invariants of merges and erasures after each committed batch, and at the end of a run.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;

use baton_customer::{
    CommandResponse, Customer, CustomerIdentity, Decision, DeliveryPermit, HistoryInput, HistoryRow, PermitResponse,
};
use baton_model::decision::DecisionOutcome;
use baton_model::ids::{EnrolmentId, SendId};
use baton_model::text_id::{CustomerId, EventName, MessageId, StepId};
use baton_ports::record_store::{KeyRange, Records};
use baton_storage::records::{erasures, inputs, load_customer_lazily, merges};

use super::clients::CAP;
use super::shard::{MergeShard, ProtocolStep, SimBatch, erasure_id, shard_of};
use crate::simulation::documents::SENDS_PER_EVENT;
use crate::simulation::rows::SimRows;

/// More ids than a run has, so that following a cycle of aliases ends.
const HOPS_MAX: usize = 16;

#[derive(Default)]
pub(super) struct MergeOracle {
    pub violations: Vec<String>,
    /// The steps of merges and erasures, and the losses of leaders.
    pub trace: Vec<String>,
    pub cases: BTreeSet<&'static str>,
    /// The events that a node has acknowledged as accepted or as duplicates, each with the id that it was sent under.
    pub acknowledged: BTreeMap<MessageId, (CustomerId, EventName)>,
    /// The sends that the provider has accepted.
    pub delivered: BTreeSet<SendId>,
    /// The customers in the committed rows.
    customers: BTreeMap<CustomerId, Customer>,
    /// The primary of each id that was ever sealed.
    primaries: BTreeMap<CustomerId, CustomerId>,
    /// The ids that have a tombstone.
    tombstones: BTreeSet<CustomerId>,
    /// All ids of the people whose erasure was acknowledged.
    erased: BTreeSet<CustomerId>,
    decided: BTreeSet<MessageId>,
    /// The enrolments that have not exited, each with the customer who entered.
    enrolments: BTreeMap<EnrolmentId, CustomerId>,
    /// The first permit for each step of each event's journey.
    permits: BTreeMap<(String, StepId), FirstPermit>,
}

struct FirstPermit {
    send: SendId,
    customer: CustomerId,
    millis: i64,
}

impl MergeOracle {
    pub fn committed(&mut self, batch: &SimBatch, rows: &SimRows, now: i64) {
        let id = &batch.customer;
        self.trace.extend(batch.step.map(|step| format!("{now} ms: {step:?} at {id}")));
        let Some(decision) = batch.decision.as_ref().filter(|_| !batch.writes.is_empty()) else { return };
        self.note_cases(id, batch.step);
        self.load(id, rows);
        self.check_decision(id, decision);
        let violations = [self.alias_violations(), self.enrolment_violations()];
        self.violations.extend(violations.into_iter().flatten());
    }

    /// Records a customer's state from the committed rows.
    pub fn load(&mut self, id: &CustomerId, rows: &SimRows) {
        match load_customer_lazily(rows, id).unwrap() {
            Some(customer) => self.customers.insert(id.clone(), customer),
            None => self.customers.remove(id),
        };
        if let Some(into) = self.identity(id).and_then(|identity| Some(identity.seal.as_ref()?.into.clone())) {
            self.primaries.insert(id.clone(), into);
        }
        if erasures::tombstone(rows, erasure_id(id)).unwrap().is_some() {
            self.tombstones.insert(id.clone());
        }
    }

    pub fn erasure_acknowledged(&mut self, id: &CustomerId) {
        self.trace.push(format!("the erasure of {id} is acknowledged"));
        let person = self.person(id).clone();
        let aliases: Vec<_> = self.primaries.keys().filter(|alias| *self.person(alias) == person).cloned().collect();
        self.erased.extend(aliases.into_iter().chain([person]));
    }

    /// Checks the rows when nothing is left to do.
    pub fn check_end(&mut self, shards: &[MergeShard]) {
        let mut found = Vec::new();
        for MergeShard { rows, .. } in shards {
            let requests = merges::requests(rows).unwrap();
            let pending = erasures::pending(rows).unwrap();
            let waiting = requests.iter().map(|request| &request.customer).chain(pending.keys());
            found.extend(waiting.map(|id| format!("a request of {id} never finishes")));
            for row in rows.range(KeyRange::all()) {
                let key = String::from_utf8_lossy(&row.unwrap().key).into_owned();
                let named = self.erased.union(&self.tombstones).find(|id| key.contains(id.as_str()));
                found.extend(named.map(|id| format!("{id} was erased, and still has a row")));
            }
        }
        for (id, customer) in &self.customers {
            let CustomerIdentity { seal, claims, .. } = customer.sections().identity;
            let person = self.person(id);
            let is_listed = self.identity(person).is_some_and(|identity| identity.has_alias(id));
            if self.tombstones.contains(person) {
                found.push(format!("{id} outlives the erasure of {person}"));
            } else if !claims.is_empty() || seal.as_ref().is_some_and(|seal| seal.confirmed_at.is_none() || !is_listed)
            {
                found.push(format!("a merge of {id} is incomplete"));
            }
        }
        found.extend(self.event_violations(shards));
        self.violations.extend(found);
    }

    fn check_decision(&mut self, id: &CustomerId, decision: &Decision) {
        for row in &decision.history {
            if let HistoryInput::Event { event, .. } = &row.input
                && !self.decided.insert(event.message_id.clone())
            {
                self.violations.push(format!("event {} is decided twice", event.message_id));
            }
        }
        for record in &decision.records {
            match &record.verdict {
                DecisionOutcome::Entered(enrolled) => self.enrolments.insert(enrolled.enrolment, id.clone()),
                DecisionOutcome::Exited { enrolled, .. } => self.enrolments.remove(&enrolled.enrolment),
                _ => None,
            };
        }
        let stuck = decision.wake_violations.iter().map(|stuck| format!("nothing wakes {}", stuck.enrolment));
        self.violations.extend(stuck);
        if let CommandResponse::Permit(PermitResponse::Given(permitted)) = &decision.response {
            self.check_permit(id, permitted);
        }
    }

    fn check_permit(&mut self, id: &CustomerId, permitted: &DeliveryPermit) {
        let send = permitted.send;
        let millis = permitted.at.as_millisecond();
        if self.erased.contains(id) || self.tombstones.contains(id) {
            self.violations.push(format!("{id} was erased, and gets a permit"));
        }
        let Some(enrolment_data) = &permitted.enrolment_data else {
            return self.violations.push(format!("send {send} has no enrolment"));
        };
        let message = (enrolment_data.event.message_id.to_string(), permitted.step.clone());
        if let Some(first) = self.permits.get(&message) {
            // A provider recognises a repeated attempt by its send id. Another shard may make it only once the first
            // cannot.
            let has_moved = self.identity(&first.customer).is_none_or(|identity| identity.seal.is_some());
            if first.send != send || (first.customer != *id && !has_moved) {
                self.violations.push(format!("message {message:?} is sent twice, by {} and {id}", first.customer));
            }
            return;
        }
        let (limit, window) = CAP;
        let is_alias = |other: &CustomerId| self.identity(id).is_some_and(|identity| identity.has_alias(other));
        let recent = self.permits.values().filter(|other| millis - other.millis < window);
        if recent.filter(|other| other.customer == *id || is_alias(&other.customer)).count() >= limit {
            self.violations.push(format!("message {message:?} of {id} exceeds the cap"));
        }
        self.permits.insert(message, FirstPermit { send, customer: id.clone(), millis });
    }

    fn alias_violations(&self) -> Vec<String> {
        let violation = |(id, into): (&CustomerId, &CustomerId)| {
            let person = self.person(id);
            let is_known = self.identity(into).is_some_and(|primary| {
                let mut handed_over = primary.handover().into_iter().flat_map(|state| &state.aliases);
                primary.has_alias(id) || primary.claim_on(id).is_some() || handed_over.any(|it| it.secondary == *id)
            });
            if self.primaries.contains_key(person) {
                Some(format!("{id} is in a cycle of aliases"))
            } else if self.tombstones.contains(person) {
                None
            } else if self.tombstones.contains(id) {
                Some(format!("{id} is erased without its primary {person}"))
            } else {
                (!is_known).then(|| format!("{id} is an alias of {into}, who neither lists nor claims it"))
            }
        };
        self.primaries.iter().filter_map(violation).collect()
    }

    /// An enrolment is in one customer, or in the state that a secondary keeps for a primary whose claim is open.
    fn enrolment_violations(&self) -> Vec<String> {
        let mut live = BTreeSet::new();
        let mut found = Vec::new();
        for (id, customer) in &self.customers {
            let sections = customer.sections();
            let claim = self.primaries.get(id).and_then(|into| self.identity(into)?.claim_on(id));
            let moving = sections.identity.handover().filter(|_| claim.is_some());
            for enrolment in moving.map_or(sections.enrolments, |state| &state.enrolments).live.keys() {
                if !live.insert(enrolment) || !self.enrolments.contains_key(enrolment) {
                    found.push(format!("enrolment {enrolment} is live twice"));
                }
            }
        }
        for (enrolment, id) in &self.enrolments {
            if !live.contains(enrolment) && !self.tombstones.contains(self.person(id)) {
                found.push(format!("enrolment {enrolment} of {id} is live in no customer"));
            }
        }
        found
    }

    /// Unless its person was erased, an acknowledged event is in their history once, and its messages were delivered.
    fn event_violations(&self, shards: &[MergeShard]) -> Vec<String> {
        let mut histories = BTreeMap::new();
        let mut found = Vec::new();
        for (message, (id, name)) in &self.acknowledged {
            let person = self.person(id);
            if self.tombstones.contains(person) {
                continue;
            }
            let read = || inputs(&shards[shard_of(person)].rows, person, u64::MAX, usize::MAX).unwrap();
            let is_copy = |row: &&HistoryRow| match &row.input {
                HistoryInput::Event { event, .. } | HistoryInput::Absorbed { event, .. } => {
                    event.message_id == *message
                }
                _ => false,
            };
            let copies = histories.entry(person).or_insert_with(read).iter().filter(is_copy).count();
            if copies != 1 {
                found.push(format!("acknowledged event {message} has {copies} copies in the history of {person}"));
            }
            let permits = self.permits.iter().filter(|((event, _), _)| event == message.as_str());
            let delivered = permits.filter(|(_, permit)| self.delivered.contains(&permit.send)).count();
            if name.as_str() == "Signed Up" && delivered != SENDS_PER_EVENT {
                found.push(format!("only {delivered} messages of event {message} were delivered"));
            }
        }
        found
    }

    /// Records the edge cases that a step covers, judging by the customer's state before it.
    fn note_cases(&mut self, id: &CustomerId, step: Option<ProtocolStep>) {
        let Some(CustomerIdentity { seal, aliases, claims, .. }) = self.identity(id) else { return };
        let case = match step {
            Some(ProtocolStep::Seal) if !aliases.is_empty() => "a primary becomes an alias",
            Some(ProtocolStep::Erase) if !claims.is_empty() => "a primary is erased during a merge",
            Some(ProtocolStep::Erase) if seal.as_ref().is_some_and(|seal| seal.confirmed_at.is_none()) => {
                "a secondary is erased during a merge"
            }
            _ => return,
        };
        self.cases.insert(case);
    }

    fn identity(&self, id: &CustomerId) -> Option<&CustomerIdentity> {
        self.customers.get(id).map(|customer| customer.sections().identity)
    }

    /// The end of the chain of aliases that begins with an id.
    fn person<'a>(&'a self, id: &'a CustomerId) -> &'a CustomerId {
        successors(Some(id), |id| self.primaries.get(*id)).take(HOPS_MAX).last().unwrap_or(id)
    }
}
