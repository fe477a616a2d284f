//! A minimal Raft with leader leases, which models as much as a shard can observe.
//!
//! Only the term, the vote and the log survive a crash. A restarted replica has forgotten any lease that it granted, so
//! it does not vote until that lease must have expired.

use std::rc::Rc;

use baton_shard_protocol::entry::GroupEntry;

use crate::seeded::SimRng;

/// For this long after contact with a leader, a replica votes for no other node, and the leader may serve reads.
pub(super) const LEASE_MS: u64 = 400;

const HEARTBEAT_MS: u64 = 100;

/// The shortest time without a leader before a replica starts an election.
const ELECTION_TIMEOUT_MS: usize = 450;

/// The most that is randomly added to the election timeout.
const ELECTION_JITTER_MS: usize = 300;

/// Replicas of a group.
pub(super) const VOTERS: usize = 3;

/// One entry of the log; a leader's first is blank.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct SimLogEntry {
    pub term: u64,
    pub entry: Option<Rc<GroupEntry>>,
}

/// A message between replicas.
#[derive(Debug, Clone)]
pub(super) enum SimRaftMessage {
    RequestVote { term: u64, last: (u64, u64) },
    Vote { term: u64 },
    Append { term: u64, sent_at: u64, previous: (u64, u64), entries: Vec<SimLogEntry>, commit: u64 },
    Appended { term: u64, sent_at: u64, matched: Option<u64> },
}

/// Messages to send, each with the index of its receiver.
pub(super) type OutgoingMessages = Vec<(usize, SimRaftMessage)>;

#[derive(Debug)]
enum Role {
    Follower,
    Candidate { votes: [bool; VOTERS] },
    Leader { next: [u64; VOTERS], matched: [u64; VOTERS], acked: [u64; VOTERS], first: u64 },
}

/// The Raft state of one replica.
#[derive(Debug)]
pub(super) struct SimRaft {
    me: usize,
    pub term: u64,
    voted: Option<usize>,
    pub log: Vec<SimLogEntry>,
    role: Role,
    pub commit: u64,
    last_leader_contact: Option<u64>,
    /// No vote before this instant.
    votes_from: u64,
    election_at: u64,
    heartbeat_at: u64,
}

impl SimRaft {
    pub fn new(me: usize, rng: &mut SimRng) -> Self {
        let mut raft = Self {
            me,
            term: 0,
            voted: None,
            log: Vec::new(),
            role: Role::Follower,
            commit: 0,
            last_leader_contact: None,
            votes_from: 0,
            election_at: 0,
            heartbeat_at: 0,
        };
        raft.reset_election_timer(0, rng);
        raft
    }

    /// Resets the volatile state after a restart. With `waits`, the replica does not vote until any earlier lease has
    /// expired.
    pub fn restart(&mut self, now: u64, waits: bool, rng: &mut SimRng) {
        self.role = Role::Follower;
        self.commit = 0;
        self.last_leader_contact = None;
        self.votes_from = if waits { now + LEASE_MS } else { 0 };
        self.reset_election_timer(now, rng);
    }

    /// Returns the current term if this replica believes that it is the leader.
    pub fn leader_term(&self) -> Option<u64> {
        matches!(self.role, Role::Leader { .. }).then_some(self.term)
    }

    /// Returns the index that must be applied before a read. Returns `None` unless this replica leads, has committed in
    /// its term and, with `needs_lease`, has a valid lease.
    pub fn read_index(&self, now: u64, needs_lease: bool) -> Option<u64> {
        let Role::Leader { acked, first, .. } = &self.role else { return None };
        let leased = !needs_lease || acked.iter().any(|acked| *acked > 0 && now < acked + LEASE_MS);
        (leased && self.commit >= *first).then_some(self.commit)
    }

    /// Appends an entry if this replica leads, and returns its `(term, index)`.
    pub fn propose(&mut self, entry: Rc<GroupEntry>) -> Option<(u64, u64)> {
        let term = self.leader_term()?;
        self.log.push(SimLogEntry { term, entry: Some(entry) });
        self.heartbeat_at = 0;
        Some((term, self.last().0))
    }

    /// Sends heartbeats or starts an election, if that is due.
    pub fn tick(&mut self, now: u64, rng: &mut SimRng) -> OutgoingMessages {
        match self.role {
            Role::Leader { .. } if now >= self.heartbeat_at => self.append_to_all(now),
            Role::Follower | Role::Candidate { .. } if now >= self.election_at && now >= self.votes_from => {
                self.start_election(now, rng)
            }
            _ => Vec::new(),
        }
    }

    /// Returns the time of the next heartbeat or election.
    pub fn due(&self) -> u64 {
        if self.leader_term().is_some() { self.heartbeat_at } else { self.election_at.max(self.votes_from) }
    }

    /// Handles a message from the replica `from`, and returns the messages to send.
    pub fn handle(&mut self, from: usize, message: SimRaftMessage, now: u64, rng: &mut SimRng) -> OutgoingMessages {
        match message {
            SimRaftMessage::RequestVote { term, last } => self.on_vote_request(from, term, last, now, rng),
            SimRaftMessage::Vote { term } => self.on_vote(from, term, now),
            SimRaftMessage::Append { term, sent_at, previous, entries, commit } => {
                if term < self.term {
                    return vec![(from, SimRaftMessage::Appended { term: self.term, sent_at, matched: None })];
                }
                self.follow(term, now, rng);
                self.last_leader_contact = Some(now);
                let matched = self.append(previous, entries);
                if let Some(matched) = matched {
                    self.commit = self.commit.max(commit.min(matched));
                }
                vec![(from, SimRaftMessage::Appended { term: self.term, sent_at, matched })]
            }
            SimRaftMessage::Appended { term, .. } if term > self.term => {
                self.follow(term, now, rng);
                Vec::new()
            }
            SimRaftMessage::Appended { term, sent_at, matched } => {
                self.on_append_response(from, term, sent_at, matched)
            }
        }
    }

    fn on_vote_request(
        &mut self,
        from: usize,
        term: u64,
        last: (u64, u64),
        now: u64,
        rng: &mut SimRng,
    ) -> OutgoingMessages {
        let granted_lease = self.last_leader_contact.is_some_and(|contact| now < contact + LEASE_MS);
        let own_lease = self.read_index(now, true).is_some();
        if granted_lease || own_lease || now < self.votes_from {
            return Vec::new();
        }
        if term > self.term {
            self.follow(term, now, rng);
        }
        let (last_index, last_term) = self.last();
        let newer = last.1 > last_term || (last.1 == last_term && last.0 >= last_index);
        let free = self.voted.is_none_or(|voted| voted == from);
        if term < self.term || !newer || !free || self.leader_term().is_some() {
            return Vec::new();
        }
        self.voted = Some(from);
        self.reset_election_timer(now, rng);
        vec![(from, SimRaftMessage::Vote { term })]
    }

    fn on_vote(&mut self, from: usize, term: u64, now: u64) -> OutgoingMessages {
        let this_term = term == self.term;
        let Role::Candidate { votes } = &mut self.role else { return Vec::new() };
        if !this_term {
            return Vec::new();
        }
        votes[from] = true;
        if votes.iter().filter(|vote| **vote).count() <= VOTERS / 2 {
            return Vec::new();
        }
        self.log.push(SimLogEntry { term, entry: None });
        let first = self.last().0;
        self.role = Role::Leader { next: [first; VOTERS], matched: [0; VOTERS], acked: [0; VOTERS], first };
        self.append_to_all(now)
    }

    fn on_append_response(&mut self, from: usize, term: u64, sent: u64, match_index: Option<u64>) -> OutgoingMessages {
        let this_term = term == self.term;
        let last = self.last().0;
        let Role::Leader { next, matched, acked, .. } = &mut self.role else { return Vec::new() };
        if !this_term {
            return Vec::new();
        }
        acked[from] = acked[from].max(sent);
        match match_index {
            Some(index) => {
                matched[from] = matched[from].max(index);
                next[from] = matched[from] + 1;
            }
            None => next[from] = next[from].saturating_sub(1).max(matched[from] + 1),
        }
        matched[self.me] = last;
        let mut sorted = *matched;
        sorted.sort_unstable();
        let agreed = sorted[VOTERS / 2];
        if agreed > self.commit && self.term_at(agreed) == self.term {
            self.commit = agreed;
        }
        if match_index.is_none() {
            self.heartbeat_at = 0;
        }
        Vec::new()
    }

    fn start_election(&mut self, now: u64, rng: &mut SimRng) -> OutgoingMessages {
        self.term += 1;
        self.voted = Some(self.me);
        let mut votes = [false; VOTERS];
        votes[self.me] = true;
        self.role = Role::Candidate { votes };
        self.reset_election_timer(now, rng);
        let ask = SimRaftMessage::RequestVote { term: self.term, last: self.last() };
        self.others().map(|other| (other, ask.clone())).collect()
    }

    fn append_to_all(&mut self, now: u64) -> OutgoingMessages {
        self.heartbeat_at = now + HEARTBEAT_MS;
        let Role::Leader { next, .. } = &self.role else { return Vec::new() };
        let next = *next;
        let append = |other: usize| {
            let previous = next[other] - 1;
            let entries = self.log[offset(previous)..].to_vec();
            let previous = (previous, self.term_at(previous));
            SimRaftMessage::Append { term: self.term, sent_at: now, previous, entries, commit: self.commit }
        };
        self.others().map(|other| (other, append(other))).collect()
    }

    /// Appends entries after `previous`. Returns the last index that matches the leader's log, or `None` if the logs
    /// differ at `previous`.
    fn append(&mut self, previous: (u64, u64), entries: Vec<SimLogEntry>) -> Option<u64> {
        let (mut index, term) = previous;
        if index > self.last().0 || self.term_at(index) != term {
            return None;
        }
        for entry in entries {
            index += 1;
            if index <= self.last().0 && self.term_at(index) != entry.term {
                assert!(index > self.commit, "a committed entry is never replaced");
                self.log.truncate(offset(index - 1));
            }
            if index > self.last().0 {
                self.log.push(entry);
            }
        }
        Some(index)
    }

    fn follow(&mut self, term: u64, now: u64, rng: &mut SimRng) {
        if term > self.term {
            self.term = term;
            self.voted = None;
        }
        self.role = Role::Follower;
        self.reset_election_timer(now, rng);
    }

    fn reset_election_timer(&mut self, now: u64, rng: &mut SimRng) {
        self.election_at = now + (ELECTION_TIMEOUT_MS + rng.below(ELECTION_JITTER_MS)) as u64;
    }

    fn others(&self) -> impl Iterator<Item = usize> + use<> {
        let me = self.me;
        (0..VOTERS).filter(move |other| *other != me)
    }

    /// Index and term of the last entry; an index counts from 1.
    fn last(&self) -> (u64, u64) {
        let index = self.log.len() as u64;
        (index, self.term_at(index))
    }

    pub fn term_at(&self, index: u64) -> u64 {
        if index == 0 { 0 } else { self.log.get(offset(index - 1)).map_or(0, |entry| entry.term) }
    }
}

/// Converts a log index to `usize`. A simulated log is short enough for that.
pub(super) fn offset(index: u64) -> usize {
    usize::try_from(index).expect("a simulated log fits the memory")
}
