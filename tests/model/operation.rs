//! What can happen in a world. The text of an operation is its name and its arguments, such as `join a x late 2`.

use std::fmt::{self, Debug, Display};
use std::str::FromStr;

/// How many steps late an event can be, and how many events back a repetition can reach.
const DISTANCE_MAX: usize = 4;

/// A customer id. `A` and `B` are the person's accounts. `X` and `Y` are the ids that Baton makes from their mailboxes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Id {
    A,
    B,
    X,
    Y,
}

/// An email address, or a phone number in a world that uses SMS.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Mailbox {
    X,
    Y,
}

/// What the mailboxes of a world are.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum Addresses {
    /// Email addresses that services state as verified.
    #[default]
    Proven,
    /// Email addresses that only a double opt-in proves.
    Unproven,
    Phones,
}

/// An order, whose name is its key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Order {
    Tea,
    /// The only order in dollars.
    Pot,
    Bag,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Operation {
    /// A service sends an event. Only a late one has a timestamp, which is from just before that many steps ago.
    Send {
        id: Id,
        event: Event,
        late: Option<usize>,
    },
    /// A service sends an event again, with the same message id. 1 is the latest event.
    Repeat(usize),
    /// The one-click unsubscribe of the mailbox's latest newsletter.
    Click(Mailbox),
    /// "Unsubscribe from all" on the preference page of that newsletter.
    LeaveAll(Mailbox),
    /// The provider reports that newsletter as `unsubscribed`.
    Report(Mailbox),
    Complain(Mailbox),
    Bounce(Mailbox),
    Stop(Mailbox),
    Start(Mailbox),
    /// A support agent unsubscribes the customer.
    Support(Id),
    /// A source unsubscribes whoever has the address.
    Desk(Mailbox),
    /// An operator adds an entry to the suppression list.
    Suppress(Mailbox),
    Lift(Mailbox),
    /// An imported suppression list has the address as unsubscribed.
    ImportList(Mailbox),
    /// An imported contact without an id has unsubscribed.
    ImportUnsubscribed(Mailbox),
    /// An imported contact without an id has subscribed.
    Import(Mailbox),
    /// An imported contact with an id has subscribed.
    ImportAs(Id, Mailbox),
    /// The sign-up form, and its double opt-in.
    SignUp(Mailbox),
    /// An operator merges the first customer into the second.
    Merge(Id, Id),
    Erase(Id),
    Allow(Id),
    Cluster(ClusterOperation),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Event {
    Address(Mailbox),
    /// An address and a consent.
    Join(Mailbox),
    Consent,
    Subscribe,
    /// A consent and a subscription.
    OptIn,
    /// The same, marked as historical.
    HistoricalOptIn,
    Withdraw,
    Unsubscribe,
    UnsubscribeAll,
    /// Starts a journey whose step unsubscribes.
    Pause,
    /// Starts a journey that waits for `Ship`, and whose steps then consent and subscribe.
    Welcome,
    Ship,
    /// Starts a journey that sends a reminder, and whose goal is revenue.
    Cart,
    Order(Order),
    /// Refunds more than half of the order, so that a second refund exceeds it.
    Refund(Order),
}

/// An operation that happens to all worlds at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ClusterOperation {
    /// Publishes another rate for dollars, and a new version of the topic.
    Publish,
    Split,
    /// A `kill -9` while the newsletter is going out. It leaves a snapshot of the disk.
    Crash,
    /// Starts the node on that snapshot, where it must send nothing. Then replaces it, and restores its archive.
    RollBack,
    Backup,
    /// The archives of all clusters so far disappear, so the next restore has only backups.
    LoseArchives,
    /// Replaces the cluster, and restores its archive.
    RestoreArchive,
    /// Replaces the cluster, and restores the backup, which may be that of a predecessor.
    RestoreBackup,
    /// Adds a supplement to the backup, replaces the cluster, and restores both.
    RestoreSupplement,
    /// Takes a newer backup, replaces the cluster, and restores the older one.
    RestoreOlder,
    /// Starts the replaced nodes again on their disks. They must send nothing, and take no events.
    Return,
}

/// What a kind of operation is about. The generator gives each world a mix of these.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Subject {
    Address,
    Identity,
    OptIn,
    OptOut,
    Revenue,
}

/// One operation, with all arguments that it can have.
pub(crate) struct OperationKind {
    pub subject: Subject,
    /// How often the generator chooses it.
    pub weight: usize,
    pub operations: Vec<Operation>,
}

impl OperationKind {
    /// Everything that can happen to one world. The parser and the generator both read this table.
    pub fn all() -> Vec<Self> {
        use Subject::{Address, Identity, OptIn, OptOut, Revenue};
        let kind = |subject, weight, operations| Self { subject, weight, operations };
        let mailboxes = |operation: fn(Mailbox) -> Operation| Mailbox::ALL.map(operation).to_vec();
        let imports = |id| Mailbox::ALL.map(|mailbox| Operation::ImportAs(id, mailbox));
        vec![
            kind(Address, 12, at_any_time(&Id::ACCOUNTS, &Mailbox::ALL.map(Event::Address))),
            kind(Address, 4, at_any_time(&Id::ACCOUNTS, &Mailbox::ALL.map(Event::Join))),
            kind(Identity, 5, vec![Operation::Merge(Id::A, Id::B), Operation::Merge(Id::B, Id::A)]),
            kind(Identity, 5, Id::ALL.map(Operation::Erase).to_vec()),
            kind(Identity, 8, Id::ACCOUNTS.map(Operation::Allow).to_vec()),
            kind(Identity, 3, (1..=DISTANCE_MAX).map(Operation::Repeat).collect()),
            kind(OptIn, 4, at_any_time(&Id::ALL, &[Event::Consent])),
            kind(OptIn, 4, at_any_time(&Id::ALL, &[Event::Subscribe])),
            kind(OptIn, 8, at_any_time(&Id::ALL, &[Event::OptIn])),
            kind(OptIn, 3, on_time(&Id::ACCOUNTS, &[Event::HistoricalOptIn])),
            kind(OptIn, 6, on_time(&Id::ACCOUNTS, &[Event::Welcome, Event::Ship])),
            kind(OptIn, 4, mailboxes(Operation::Import)),
            kind(OptIn, 4, Id::ACCOUNTS.map(imports).concat()),
            kind(OptIn, 3, mailboxes(Operation::SignUp)),
            kind(OptIn, 3, mailboxes(Operation::Lift)),
            kind(OptIn, 4, mailboxes(Operation::Start)),
            kind(OptOut, 8, at_any_time(&Id::ALL, &[Event::Withdraw])),
            kind(OptOut, 8, at_any_time(&Id::ALL, &[Event::Unsubscribe])),
            kind(OptOut, 8, at_any_time(&Id::ALL, &[Event::UnsubscribeAll])),
            kind(OptOut, 4, Id::ALL.map(Operation::Support).to_vec()),
            kind(OptOut, 4, on_time(&Id::ACCOUNTS, &[Event::Pause])),
            kind(OptOut, 4, mailboxes(Operation::Desk)),
            kind(OptOut, 4, mailboxes(Operation::Click)),
            kind(OptOut, 4, mailboxes(Operation::LeaveAll)),
            kind(OptOut, 4, mailboxes(Operation::Report)),
            kind(OptOut, 3, mailboxes(Operation::Complain)),
            kind(OptOut, 3, mailboxes(Operation::Bounce)),
            kind(OptOut, 6, mailboxes(Operation::Stop)),
            kind(OptOut, 3, mailboxes(Operation::Suppress)),
            kind(OptOut, 3, mailboxes(Operation::ImportList)),
            kind(OptOut, 3, mailboxes(Operation::ImportUnsubscribed)),
            kind(Revenue, 12, on_time(&Id::ACCOUNTS, &[Event::Cart])),
            kind(Revenue, 24, at_any_time(&Id::ACCOUNTS, &Order::ALL.map(Event::Order))),
            kind(Revenue, 16, at_any_time(&Id::ACCOUNTS, &Order::ALL.map(Event::Refund))),
        ]
    }
}

impl Id {
    pub const ALL: [Self; 4] = [Self::A, Self::B, Self::X, Self::Y];
    pub const ACCOUNTS: [Self; 2] = [Self::A, Self::B];

    pub fn is_account(self) -> bool {
        Self::ACCOUNTS.contains(&self)
    }
}

impl Mailbox {
    pub const ALL: [Self; 2] = [Self::X, Self::Y];

    /// The id that Baton makes from this address.
    pub fn id(self) -> Id {
        match self {
            Self::X => Id::X,
            Self::Y => Id::Y,
        }
    }
}

impl Order {
    const ALL: [Self; 3] = [Self::Tea, Self::Pot, Self::Bag];

    /// What the order costs, and what each refund returns, in cents of its currency. Every rate converts them exactly.
    pub fn price_and_refund(self) -> (i32, i32) {
        match self {
            Self::Tea => (1999, 1201),
            Self::Pot => (4560, 2804),
            Self::Bag => (10, 7),
        }
    }

    pub fn is_in_dollars(self) -> bool {
        self == Self::Pot
    }
}

impl ClusterOperation {
    const ALL: [Self; 11] = [
        Self::Publish,
        Self::Split,
        Self::Crash,
        Self::RollBack,
        Self::Backup,
        Self::LoseArchives,
        Self::RestoreArchive,
        Self::RestoreBackup,
        Self::RestoreSupplement,
        Self::RestoreOlder,
        Self::Return,
    ];
}

impl Operation {
    pub fn on_cluster(self) -> Option<ClusterOperation> {
        if let Self::Cluster(operation) = self { Some(operation) } else { None }
    }

    /// The first word of its text.
    pub fn name(self) -> String {
        self.to_string().split(' ').take(1).collect()
    }
}

impl Display for Operation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let words = match self {
            Self::Send { id, event, late } => {
                let mut words = words(event);
                words.insert(1, word(&format!("{id:?}")));
                words.extend(late.map(|steps| format!("late {steps}")));
                words
            }
            Self::Cluster(operation) => words(operation),
            other => words(other),
        };
        formatter.write_str(&words.join(" "))
    }
}

impl FromStr for Operation {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> anyhow::Result<Self> {
        let of_worlds = OperationKind::all().into_iter().flat_map(|kind| kind.operations);
        let mut all = of_worlds.chain(ClusterOperation::ALL.map(Self::Cluster));
        all.find(|operation| operation.to_string() == text)
            .ok_or_else(|| anyhow::anyhow!("`{text}` is not an operation: see tests/model/operation.rs"))
    }
}

/// The events under each id, without a timestamp.
fn on_time(ids: &[Id], events: &[Event]) -> Vec<Operation> {
    ids.iter().flat_map(|&id| events.iter().map(move |&event| Operation::Send { id, event, late: None })).collect()
}

/// The same, but one in three is late.
fn at_any_time(ids: &[Id], events: &[Event]) -> Vec<Operation> {
    let mut operations = on_time(ids, events).repeat(2 * DISTANCE_MAX);
    for &id in ids {
        for &event in events {
            operations.extend((1..=DISTANCE_MAX).map(|steps| Operation::Send { id, event, late: Some(steps) }));
        }
    }
    operations
}

/// Turns `ImportAs(A, X)` into `import-as`, `a` and `x`.
fn words(value: &impl Debug) -> Vec<String> {
    format!("{value:?}").split(['(', ',', ' ', ')']).filter(|name| !name.is_empty()).map(word).collect()
}

fn word(name: &str) -> String {
    let mut word = String::new();
    for letter in name.chars() {
        if letter.is_uppercase() && !word.is_empty() {
            word.push('-');
        }
        word.push(letter.to_ascii_lowercase());
    }
    word
}
