//! Which messages arrive. See "What stops a message" in `docs/guides/suppression-list.md`.

use std::fmt::{self, Display};

use super::customer::{FormerAddress, State};
use super::statement::{Cause, OptOut};
use super::{Model, Truth};
use crate::operation::{Id, Mailbox};

/// After each operation, all customers are sent both.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MessageKind {
    /// Marketing, which needs a consent, and whose topic is subscribed by default.
    Newsletter,
    /// A service message without a topic, which only a ban on the address stops.
    Notice,
}

/// Whether a message arrives. One without a verdict must not. Of the newsletters for one mailbox, only one arrives, and
/// the others are refused as further copies.
#[derive(Clone)]
pub(crate) struct Verdict {
    pub kind: MessageKind,
    pub customer: Id,
    pub mailbox: Mailbox,
    pub arrives: Truth,
    /// The opt-outs that stop it, or may. A newsletter without any consent has none.
    pub obstacles: Vec<OptOut>,
}

impl Model {
    pub(super) fn judge(&self) -> Vec<Verdict> {
        let mut verdicts = Vec::new();
        for id in self.living() {
            let customer = self.customer(id);
            let Some(mailbox) = customer.address else { continue };
            let verdict = |kind, is_wanted: Truth, mut obstacles: Vec<OptOut>| {
                obstacles.retain(|obstacle| is_wanted.is_possible() && obstacle.holds.is_possible());
                let arrives = is_wanted & !Truth::any(obstacles.iter().map(|obstacle| obstacle.holds));
                Verdict { kind, customer: id, mailbox, arrives, obstacles }
            };
            let listed = self.entries_at_address(id);
            let bans = listed.iter().filter(|entry| entry.cause.is_ban()).cloned().collect();
            verdicts.push(verdict(MessageKind::Notice, Truth::Yes, bans));

            let own = customer.opt_outs.iter().map(|opt_out| opt_out.holding(customer.is_bound_by(opt_out)));
            let all = own.chain(listed).chain(self.entries_at_former_addresses(id)).collect();
            verdicts.push(verdict(MessageKind::Newsletter, customer.has_consented(), all));
        }
        verdicts
    }

    /// The entries that apply to whoever has the address. The customer's opt-in reverses their own, and may reverse
    /// those of others even if it was made at another address.
    pub(super) fn entries_at_address(&self, id: Id) -> Vec<OptOut> {
        let customer = self.customer(id);
        let Some(record) = customer.address.map(|mailbox| self.list(mailbox)) else { return Vec::new() };
        let applying = |entry: &OptOut| {
            let may_reverse = record.is_own(entry, id) | (self.is_proven(id) & Truth::Maybe);
            let is_reversed =
                if entry.cause.is_ban() { Truth::No } else { may_reverse & entry.is_reversed_by(&customer.opt_ins) };
            entry.holding(record.is_active(entry) & !is_reversed)
        };
        record.entries.iter().map(applying).collect()
    }

    /// The entries that follow the person. Their own subscription reverses them. Another holder's may, and so may a
    /// lift at their current address.
    pub(super) fn entries_at_former_addresses(&self, id: Id) -> Vec<OptOut> {
        let customer = self.customer(id);
        let current = customer.address.map(|mailbox| self.list(mailbox));
        let mut following = Vec::new();
        for (mailbox, former) in &customer.former {
            let record = self.list(*mailbox);
            for entry in record.entries.iter().filter(|entry| entry.cause != Cause::Bounce) {
                let names_them =
                    |(step, recipient): &(usize, Id)| *step == entry.step && self.primary(*recipient) == id;
                // An erasure may list an opt-out with a later time.
                let is_earlier = entry.at < former.left_at && entry.cause != Cause::Erasure;
                let is_theirs = is_earlier || record.recipients.iter().any(names_them);
                // A later entry is someone else's, unless it renews one of theirs or may be that of a merged id.
                let is_only_entry = record.entries.len() == 1 && record.lifted_at.is_none();
                if !is_theirs && entry.at > former.known_at && is_only_entry && self.ids_of(id).len() == 1 {
                    continue;
                }
                let is_untouched = current.is_none_or(|current| {
                    !entry.is_reversed_by(&current.opt_ins).is_possible() && current.lifted_at < Some(entry.at)
                });
                // Entries with the same cause are stored as one, which may keep the time of another.
                let is_distinct = record.entries.iter().all(|it| it.cause != entry.cause || it.is_same(entry));
                let holds = former.was_theirs
                    & Truth::certain_if(
                        is_theirs && is_untouched && is_distinct && record.is_active(entry).is_certain(),
                    )
                    & !entry.is_reversed_by(&customer.opt_ins);
                following.push(entry.holding(holds).through("a change of address"));
            }
        }
        following
    }

    /// The former addresses of a customer that a subscriber has, and whether that is the same person. One who opted in
    /// after the person gave up the address is someone else.
    pub(super) fn former_subscribers(&self, id: Id) -> Vec<(Mailbox, Truth)> {
        let reach = |(mailbox, former): (&Mailbox, &FormerAddress)| {
            let other = self.customer(mailbox.id());
            let is_subscriber = other.state == State::Living && other.address == Some(*mailbox);
            let is_same_person = other.opt_ins.iter().all(|opt_in| opt_in.at < former.left_at);
            is_subscriber.then(|| (*mailbox, former.was_theirs & Truth::certain_if(is_same_person)))
        };
        self.customer(id).former.iter().filter_map(reach).collect()
    }
}

impl Display for Verdict {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { kind, customer, mailbox, arrives, obstacles } = self;
        let verb = match arrives {
            Truth::Yes => "must",
            Truth::Maybe => "may",
            Truth::No => "must not",
        };
        write!(formatter, "the {kind:?} of customer {customer:?} {verb} arrive at mailbox {mailbox:?}")?;
        if let Some(OptOut { step, via, .. }) = obstacles.iter().find(|obstacle| obstacle.holds.is_certain()) {
            write!(formatter, ", because of step {}", step + 1)?;
            if !via.is_empty() {
                write!(formatter, " (through {})", via.join(", "))?;
            }
        }
        Ok(())
    }
}
