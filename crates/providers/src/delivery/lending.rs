//! Lets nodes briefly lend each other their shares of a provider's cluster-wide rate.
//!
//! A lender gives up a loan for longer than the borrower uses it, so the shares never add up to more than the rate. An
//! isolated node keeps its own share.

use std::collections::BTreeMap;
use std::time::Duration;

use baton_model::ids::NodeId;
use baton_ports::clock::MachineTime;

/// How often a node requests loans, and how long it waits for them. It therefore uses a loan for at most two rounds.
pub const LOAN_ROUND: Duration = Duration::from_millis(250);

/// The number of parts into which a rate is divided.
pub const RATE_PARTS: u32 = 1 << 16;

const LOAN_DURATION: Duration = LOAN_ROUND.saturating_mul(3);

/// If no transactional message has had to wait for this long after one was admitted, their queue was empty.
const URGENT_GAP_MAX: Duration = Duration::from_millis(50);

/// A lender keeps `1 / RESERVE_DIVISOR` of its parts for its own next message.
const RESERVE_DIVISOR: u32 = 10;

/// How urgently a node needs more of a provider's rate. Loans go to nodes with a higher demand.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RateDemand {
    /// No message is waiting.
    Idle,
    /// Messages are waiting.
    Waiting,
    /// Transactional messages have been waiting for longer than it takes to get a loan.
    Urgent,
}

/// One node's share of one provider's rate.
#[derive(Debug, Default)]
pub(crate) struct RateShare {
    /// The parts that the node owns because of the shards that it leads.
    pub own: u32,
    /// The parts that the node borrowed in the latest round.
    pub borrowed: u32,
    /// Loans to other nodes. Loans of zero parts are included, because they show which nodes have demand.
    loans: Vec<Loan>,
    throttled_at: Option<MachineTime>,
    /// From when to when transactional messages have been waiting without a gap.
    urgent: Option<(MachineTime, MachineTime)>,
}

#[derive(Debug)]
struct Loan {
    to: NodeId,
    demand: RateDemand,
    parts: u32,
    at: MachineTime,
}

impl RateShare {
    /// Records that a message has to wait for a token until `until`.
    pub fn record_throttled(&mut self, is_transactional: bool, now: MachineTime, until: MachineTime) {
        let since = self
            .urgent
            .filter(|(_, end)| now.since(*end) < URGENT_GAP_MAX && self.demand(now) != RateDemand::Idle)
            .map_or(now, |(since, _)| since);
        self.urgent = is_transactional.then_some((since, until));
        self.throttled_at = Some(now);
    }

    /// Records an admission, which a loan may have made possible earlier than expected.
    pub fn record_admitted(&mut self, now: MachineTime) {
        self.urgent = self.urgent.map(|(since, until)| (since, until.min(now)));
    }

    pub fn demand(&self, now: MachineTime) -> RateDemand {
        match self.throttled_at.filter(|at| now.since(*at) < LOAN_DURATION) {
            Some(_)
                if self.urgent.is_some_and(|(since, until)| {
                    now.since(until) < URGENT_GAP_MAX && now.since(since) >= 2 * LOAN_ROUND
                }) =>
            {
                RateDemand::Urgent
            }
            Some(_) => RateDemand::Waiting,
            None => RateDemand::Idle,
        }
    }

    /// The parts that this node may use.
    pub fn parts(&mut self, now: MachineTime) -> u32 {
        let lent = self.lent(now).values().map(|(_, parts)| parts).sum();
        self.own.saturating_sub(lent).saturating_add(self.borrowed)
    }

    /// Lends node `to` its fair number of parts, and returns that number. The loan replaces earlier loans to that node.
    pub fn lend(&mut self, to: NodeId, demand: RateDemand, now: MachineTime) -> u32 {
        let mut others = self.lent(now);
        others.remove(&to);
        let lendable = self.own - self.own / RESERVE_DIVISOR;
        let mut free = if demand > self.demand(now) { lendable } else { 0 };
        let mut equals = 1;
        for (theirs, parts) in others.into_values() {
            free = if theirs > demand { 0 } else { free.saturating_sub(parts) };
            equals += u32::from(theirs == demand);
        }
        let parts = free.min(lendable / equals);
        self.loans.push(Loan { to, demand, parts, at: now });
        parts
    }

    /// The latest demand of each borrower, and the most that it may still be using.
    fn lent(&mut self, now: MachineTime) -> BTreeMap<NodeId, (RateDemand, u32)> {
        self.loans.retain(|loan| now.since(loan.at) < LOAN_DURATION);
        let mut lent = BTreeMap::new();
        for loan in &self.loans {
            let known = lent.entry(loan.to).or_insert((loan.demand, 0));
            *known = (loan.demand, loan.parts.max(known.1));
        }
        lent
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn separate_short_waits_take_nothing_from_a_campaign() {
        let mut share = RateShare::default();
        let at = |millis| MachineTime(Duration::from_millis(millis));
        for start in (0..6_000).step_by(600) {
            share.record_throttled(true, at(start), at(start + 5_000));
            assert_eq!(share.demand(at(start + 200)), RateDemand::Waiting);
            share.record_admitted(at(start + 300));
        }
    }

    #[test]
    fn the_rate_follows_the_highest_demand_and_is_never_exceeded() {
        let mut nodes: Vec<_> = (0..30).map(|_| RateShare { own: 100, ..RateShare::default() }).collect();
        let mut now = MachineTime::default();
        // The nodes with waiting messages, whether those are transactional, and what the first three nodes end with.
        let phases = [
            (&[(0, false)][..], [2_710, 10, 10]),
            (&[(0, false), (1, false)], [1_360, 1_360, 10]),
            (&[(0, false), (1, false), (2, true)], [10, 10, 2_710]),
            (&[], [100; 3]),
        ];
        for (waiting, expected) in phases {
            for borrower in (0..30).cycle().take(300) {
                now.0 += LOAN_ROUND / 30;
                for (node, is_transactional) in waiting {
                    nodes[*node].record_throttled(*is_transactional, now, now);
                }
                let demand = nodes[borrower].demand(now);
                let lenders = (0..30).filter(|lender| *lender != borrower && demand != RateDemand::Idle);
                nodes[borrower].borrowed =
                    lenders.map(|lender| nodes[lender].lend(NodeId(borrower as u64), demand, now)).sum();
                assert!(nodes.iter_mut().map(|node| node.parts(now)).sum::<u32>() <= 3_000);
            }
            assert_eq!([0, 1, 2].map(|node| nodes[node].parts(now)), expected);
        }
    }
}
