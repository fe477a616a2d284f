//! The audit log, which records the actions that operators requested and their effects.

use jiff::Timestamp;

/// One requested action in the audit log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuditRecord {
    /// The sequence number, starting at 1.
    pub number: u64,
    /// When the action was requested.
    pub at: Timestamp,
    /// The requester: a person, a service, or the shard balancer.
    pub by: String,
    /// The name of the action, such as `apply` or `suppression lift`.
    pub action: String,
    /// The changes that the action made.
    pub changes: Vec<AuditChange>,
    /// The reason, if the action was refused and so changed nothing.
    pub refused: Option<String>,
}

/// A value before and after an action.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuditChange {
    /// The name of the changed setting or object.
    pub what: String,
    /// The old value; empty if the object was created.
    pub before: String,
    /// The new value; empty if the object was deleted.
    pub after: String,
}

/// The retention class of an audit record. Each class is retained separately, so that frequent actions cannot evict
/// rare ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum AuditClass {
    /// Changes to keys, nodes, shards and settings, and every action that is not classified.
    Administration,
    /// Publishes, proposals, test messages and kill switches.
    Documents,
    /// Actions for one customer.
    Support,
    /// Exports of many customers.
    Exports,
    /// Removals of opt-outs by operators and services.
    Lifts,
    /// New opt-outs, recipients who subscribe again, edits and exports of one customer, and refused calls.
    Routine,
}

impl AuditRecord {
    /// Returns the retention class. It is derived from the action, so that records of every release have one.
    pub fn class(&self) -> AuditClass {
        let words: Vec<&str> = self.action.split(' ').take(2).collect();
        match words[..] {
            _ if self.refused.is_some() => AuditClass::Routine,
            ["export", "customer"]
            | ["customer", "edit"]
            | ["suppression", "add" | "resubscribe"]
            | ["advance-clock"] => AuditClass::Routine,
            ["suppression", "lift"] => AuditClass::Lifts,
            ["export" | "backup", ..] | ["suppression", "export"] => AuditClass::Exports,
            ["customer" | "message", ..] => AuditClass::Support,
            ["apply" | "delete" | "publish" | "proposal" | "send-test" | "kill-switch", ..] => AuditClass::Documents,
            _ => AuditClass::Administration,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tagging_many_customers_cannot_evict_the_correction_of_an_address() {
        let class = |action: &str| {
            let record = AuditRecord {
                number: 1,
                at: Timestamp::UNIX_EPOCH,
                by: "Mara".to_owned(),
                action: action.to_owned(),
                changes: Vec::new(),
                refused: None,
            };
            record.class()
        };
        assert_eq!(["customer edit", "customer correct email"].map(class), [AuditClass::Routine, AuditClass::Support]);
    }
}
