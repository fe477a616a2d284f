//! A *script* is the history of one world. Its text lists the operations, separated by semicolons or line breaks.

use std::fmt::{self, Display};
use std::str::FromStr;

use crate::known_faults::KnownFault;
use crate::model::Model;
use crate::operation::{Addresses, ClusterOperation, Operation};

/// The first entry of a script whose mailboxes are not proven email addresses.
const PREFIXES: [(Addresses, &str); 2] = [(Addresses::Unproven, "unproven"), (Addresses::Phones, "sms")];

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Script {
    pub addresses: Addresses,
    pub operations: Vec<Operation>,
}

impl Script {
    /// Reads one script from each paragraph. A line that begins with `#` is a comment.
    pub fn parse_all(text: &str) -> anyhow::Result<Vec<Self>> {
        let lines: Vec<_> = text.lines().filter(|line| !line.starts_with('#')).collect();
        let paragraphs = lines.split(|line| line.is_empty()).filter(|paragraph| !paragraph.is_empty());
        paragraphs.map(|paragraph| paragraph.join(";").parse()).collect()
    }

    /// Returns the model at the end, or else the first operation that it does not accept or that is to be avoided.
    pub fn evaluate(&self, avoided: &[KnownFault]) -> Result<Model, Operation> {
        let mut operations = self.operations.iter().copied();
        operations.try_fold(Model::new(self.addresses), |model, operation| {
            let is_avoided = avoided.iter().any(|fault| (fault.is_shown_by)(&model, operation));
            model.after(operation).filter(|_| !is_avoided).ok_or(operation)
        })
    }

    /// Scripts can share a node only if these are the same.
    pub fn cluster_operations(&self) -> Vec<ClusterOperation> {
        self.operations.iter().copied().filter_map(Operation::on_cluster).collect()
    }
}

impl Display for Script {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let prefix = PREFIXES.iter().filter(|(addresses, _)| *addresses == self.addresses).map(|it| it.1.to_owned());
        let entries: Vec<_> = prefix.chain(self.operations.iter().map(Operation::to_string)).collect();
        formatter.write_str(&entries.join("; "))
    }
}

impl FromStr for Script {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> anyhow::Result<Self> {
        let mut entries = text.split(';').map(str::trim).filter(|entry| !entry.is_empty()).peekable();
        let addresses = PREFIXES.iter().find(|(_, name)| entries.next_if_eq(name).is_some()).map_or_default(|it| it.0);
        Ok(Self { addresses, operations: entries.map(str::parse).collect::<Result<_, _>>()? })
    }
}
