//! Tracks which keyspace of the record store holds each replica's rows.
//!
//! A replica has one keyspace per *generation*. Installing a snapshot fills the next generation, and then commits it by
//! updating the group's row in the `generations` keyspace. A keyspace that no such row refers to was left by a crash,
//! and is deleted when the store is opened.
//!
//! The row's key is the group id (`u32`, big endian). Its value is a format version byte and (replica, generation) in
//! postcard. A *rebuild* of a group that has lost its majority gives the rows to a new replica id, and appends the id
//! of the keyspace's creator.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use baton_model::ids::ReplicaId;
use baton_ports::record_store::{KeyRange, Keyspace, KeyspaceName, RecordError, RecordStore};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

/// The keyspace that lists the active generation of each group.
const KEYSPACE: &str = "generations";
/// The format that is written.
const VERSION: u8 = 1;
/// The generation of a replica that has never installed a snapshot.
const FIRST_GENERATION: u64 = 1;

/// The id of a Raft group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct GroupId(pub u32);

impl fmt::Display for GroupId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

/// A record store, with the table of which keyspace belongs to which replica.
pub struct ReplicaStore {
    store: Arc<dyn RecordStore>,
    rows: Arc<dyn Keyspace>,
}

/// Identifies the keyspace of one generation of a replica's rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KeyspaceGeneration {
    /// The replica's group.
    pub group: GroupId,
    /// The replica.
    pub replica: ReplicaId,
    /// Starts at 1, and increases with each installed snapshot.
    pub number: u64,
    /// The replica that created the keyspace, if a rebuild has handed it over.
    pub creator: Option<ReplicaId>,
}

impl ReplicaStore {
    /// Takes over a record store, and deletes every keyspace that belongs to no active generation.
    pub fn open(store: Arc<dyn RecordStore>) -> Result<Self, GenerationError> {
        let own = KeyspaceName::new(KEYSPACE).expect("a valid keyspace name");
        let rows = store.open(&own)?;
        let this = Self { store, rows };
        let mut active: BTreeSet<KeyspaceName> =
            this.active_generations()?.into_iter().map(KeyspaceGeneration::keyspace).collect();
        active.insert(own);
        for name in this.store.names()? {
            if !active.contains(&name) {
                tracing::warn!(keyspace = %name, "deleting records that belong to no replica");
                this.store.drop_keyspace(&name)?;
            }
        }
        Ok(this)
    }

    /// Returns the underlying record store.
    pub fn store(&self) -> &Arc<dyn RecordStore> {
        &self.store
    }

    /// Returns the active generation of every replica in this store, ordered by group.
    pub fn active_generations(&self) -> Result<Vec<KeyspaceGeneration>, GenerationError> {
        self.rows.range(KeyRange::all()).map(|row| row.map(|row| decode(&row.key, &row.value))?).collect()
    }

    /// Returns the active generation of a replica, durably creating an empty one on first use.
    ///
    /// Fails if the group's rows belong to another replica id. Ids are never reused, so those are another member's
    /// rows.
    pub fn claim(&self, group: GroupId, replica: ReplicaId) -> Result<KeyspaceGeneration, GenerationError> {
        let Some(value) = self.rows.get(&group.0.to_be_bytes())? else {
            let first = KeyspaceGeneration { group, replica, number: FIRST_GENERATION, creator: None };
            self.store.open(&first.keyspace())?;
            self.write_row(first)?;
            return Ok(first);
        };
        let found = decode(&group.0.to_be_bytes(), &value)?;
        if found.replica != replica {
            return Err(GenerationError::OtherReplica { group, found: found.replica, claimant: replica });
        }
        Ok(found)
    }

    /// Persists everything written to `generation`, and then durably makes it the active one.
    pub fn activate(&self, generation: KeyspaceGeneration) -> Result<(), GenerationError> {
        self.store.persist()?;
        self.write_row(generation)
    }

    fn write_row(&self, generation: KeyspaceGeneration) -> Result<(), GenerationError> {
        let fields = (generation.replica.0, generation.number);
        let mut value = vec![VERSION];
        postcard::to_extend(&fields, &mut value).expect("encoding integers into a vector cannot fail");
        value.extend(generation.creator.into_iter().flat_map(|creator| creator.0.to_be_bytes()));
        let key = Bytes::copy_from_slice(&generation.group.0.to_be_bytes());
        self.rows.write(&[RowWrite { key, value: Some(value.into()) }])?;
        self.store.persist()?;
        Ok(())
    }

    /// Gives a group's rows to another replica id, without copying them.
    pub(crate) fn hand_over(&self, group: GroupId, replica: ReplicaId) -> Result<(), GenerationError> {
        let current = self.active_generations()?.into_iter().find(|generation| generation.group == group);
        let current = current.ok_or(GenerationError::Missing { group })?;
        self.activate(KeyspaceGeneration { replica, creator: current.creator.or(Some(current.replica)), ..current })
    }

    /// Forgets a group's replica and drops its rows.
    pub fn remove(&self, group: GroupId) -> Result<(), GenerationError> {
        let key = Bytes::copy_from_slice(&group.0.to_be_bytes());
        let Some(value) = self.rows.get(&key)? else { return Ok(()) };
        let generation = decode(&key, &value)?;
        self.rows.write(&[RowWrite { key, value: None }])?;
        self.store.persist()?;
        self.store.drop_keyspace(&generation.keyspace())?;
        Ok(())
    }
}

impl KeyspaceGeneration {
    /// Returns the following generation.
    #[must_use]
    pub fn next(self) -> Self {
        Self { number: self.number + 1, ..self }
    }

    /// Returns the name of this generation's keyspace.
    pub fn keyspace(self) -> KeyspaceName {
        let Self { group, replica, number, creator } = self;
        let replica = creator.unwrap_or(replica);
        KeyspaceName::new(format!("group-{group}.replica-{replica}.generation-{number}"))
            .expect("a valid keyspace name")
    }
}

/// Why the table of generations cannot be read or updated.
#[derive(Debug, thiserror::Error)]
pub enum GenerationError {
    /// The store failed.
    #[error(transparent)]
    Records(#[from] RecordError),
    /// The group's rows are another replica's.
    #[error("the records of group {group} belong to replica {found}, not to {claimant}: replica ids are never reused")]
    OtherReplica {
        /// The group.
        group: GroupId,
        /// The replica that owns the rows.
        found: ReplicaId,
        /// The replica that tried to claim them.
        claimant: ReplicaId,
    },
    /// The store has no rows of the group.
    #[error("this node has no records of group {group}")]
    Missing {
        /// The group.
        group: GroupId,
    },
    /// A row cannot be decoded.
    #[error("the table of record generations cannot be read: run the newest version of Baton, or rebuild this node")]
    Malformed,
}

fn decode(key: &[u8], value: &[u8]) -> Result<KeyspaceGeneration, GenerationError> {
    let group = key.try_into().map(u32::from_be_bytes).map_err(|_| GenerationError::Malformed)?;
    let Some((&VERSION, body)) = value.split_first() else { return Err(GenerationError::Malformed) };
    let ((replica, number), rest) = postcard::take_from_bytes(body).map_err(|_| GenerationError::Malformed)?;
    let creator = rest.try_into().ok().map(u64::from_be_bytes).map(ReplicaId);
    Ok(KeyspaceGeneration { group: GroupId(group), replica: ReplicaId(replica), number, creator })
}

#[cfg(test)]
mod tests;
