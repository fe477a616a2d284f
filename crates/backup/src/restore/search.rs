//! Finds the copies that are related to a restore's base.
//!
//! A backup names its cluster's archive, and an archive its predecessors and its successors. The search follows these
//! references, and also considers everything else in the locations that they lead to. It leaves out the backups that
//! are older than the base, which has taken over their opt-outs.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use baton_storage::records::LinkKey;

use super::{DataCopy, RestoreOptions};
use crate::archive::{self, ArchiveInspection};
use crate::series::{self, SeriesEntry};
use crate::{ArchiveHead, BackupError, BackupErrorKind, CompleteBackup, Inventory, StoreAddress, StoreDirectory};

/// The result of a search.
#[derive(Default)]
pub(super) struct Findings {
    pub copies: Vec<DataCopy>,
    /// The last round of each related archive, by its address. It is 0 if the archive cannot be read.
    pub archives: BTreeMap<String, u64>,
    pub unreadable: Vec<String>,
}

/// Why a location is searched.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Lead {
    /// The operator has named it.
    Named,
    /// A manifest refers to it, or it may have further copies.
    Referred,
}

enum Candidate {
    Backup(Box<CompleteBackup>),
    Archive(Box<ArchiveHead>),
}

pub(super) struct CopySearch<'a> {
    base: &'a DataCopy,
    options: &'a RestoreOptions<'a>,
    link_key: Option<LinkKey>,
    /// The ids of the related clusters.
    clusters: BTreeSet<String>,
    locations: VecDeque<(StoreAddress, Lead)>,
    /// The addresses of the locations and the copies that have been queued.
    seen: BTreeSet<String>,
    /// The copies that are not known to be related yet.
    candidates: Vec<(Candidate, Lead)>,
    /// The address of each archive that must be found, by its name.
    expected: BTreeMap<String, String>,
    /// The locations in which an archive was about to be begun.
    expected_locations: BTreeSet<String>,
    /// The names and last rounds of the related archives that were found.
    found: BTreeSet<(String, u64)>,
    /// The locations that have an archive.
    with_archives: BTreeSet<String>,
    /// The locations that exist, but cannot be read.
    unreachable: BTreeSet<String>,
    findings: Findings,
}

impl<'a> CopySearch<'a> {
    pub(super) async fn run(base: &'a DataCopy, options: &'a RestoreOptions<'a>) -> Result<Findings, BackupError> {
        let mut search = Self {
            base,
            options,
            link_key: base.link_key().await?,
            clusters: BTreeSet::new(),
            locations: VecDeque::new(),
            seen: BTreeSet::from([base.address()]),
            candidates: Vec::new(),
            expected: BTreeMap::new(),
            expected_locations: BTreeSet::new(),
            found: BTreeSet::new(),
            with_archives: BTreeSet::new(),
            unreachable: BTreeSet::new(),
            findings: Findings::default(),
        };
        for named in options.further.iter().filter(|address| address.as_file().is_none()) {
            search.queue(named.clone(), Lead::Named);
        }
        search.queue_location_of(&base.address());
        // A backup of an earlier release names no archive, but the new cluster is usually configured like the old one.
        search.queue_location_of(&options.target.archive_location);
        search.follow_backup(&base.backup);
        if let Some(contents) = &base.archive {
            let head = ArchiveHead::read(contents.archive.clone()).await?;
            search.follow_archive(&ArchiveHead { round: contents.plan.newest.clone(), ..head });
        }
        loop {
            if let Some((address, lead)) = search.locations.pop_front() {
                search.list(&address, lead).await?;
            } else if let Some((candidate, lead)) = search.take_related() {
                Box::pin(search.add(candidate, lead)).await?;
            } else if !search.recognise_by_link_key().await {
                return Ok(search.finish());
            }
        }
    }

    fn queue(&mut self, address: StoreAddress, lead: Lead) {
        let address = address.absolute();
        if self.seen.insert(format!("{address}/")) {
            self.locations.push_back((address, lead));
        }
    }

    /// Queues the location that has a backup or an archive, or else the address itself.
    fn queue_location_of(&mut self, address: &str) {
        if let Ok(address) = address.parse::<StoreAddress>() {
            self.queue(address.location(), Lead::Referred);
        }
    }

    /// Notes a reference to an archive, or to the location of one that was not begun yet.
    fn expect(&mut self, address: &str) {
        self.queue_location_of(address);
        if let Some(name) = archive::name_in(address) {
            self.expected.insert(name.to_owned(), address.to_owned());
        } else {
            self.expected_locations.insert(address.to_owned());
        }
    }

    fn follow_backup(&mut self, CompleteBackup { manifest, .. }: &CompleteBackup) {
        self.clusters.extend([&manifest.cluster].into_iter().chain(&manifest.lineage).cloned());
        if let Some(address) = &manifest.archive {
            self.expect(address);
        }
    }

    fn follow_archive(&mut self, ArchiveHead { archive, round, successors, is_expired }: &ArchiveHead) {
        self.found.insert((archive.name(round), round.number));
        if !is_expired {
            self.findings.archives.insert(archive.location.address().clone().absolute().to_string(), round.number);
        }
        let own = [&round.cluster].into_iter().chain(&round.lineage);
        let clusters = own.chain(successors.iter().map(|successor| &successor.cluster));
        self.clusters.extend(clusters.filter(|id| !id.is_empty()).cloned());
        // If this is a duplicate of the archive, the original may have grown since.
        self.queue_location_of(round.address.as_deref().unwrap_or_default());
        // A successor adds a mark with the address of its archive if the first had only the location.
        let newest: BTreeMap<_, _> = successors.iter().map(|it| ((&it.cluster, it.restored_at), &it.archive)).collect();
        let later = newest.into_values().flatten();
        for address in round.needed_predecessors.iter().chain(later) {
            self.expect(address);
        }
    }

    async fn list(&mut self, address: &StoreAddress, lead: Lead) -> Result<(), BackupError> {
        let read = async { Inventory::read(StoreDirectory::open(address, self.options.server).await?).await };
        let inventory = match read.await {
            Ok(inventory) => inventory,
            Err(error) if lead == Lead::Named => return Err(error),
            Err(error) if error.kind == BackupErrorKind::NotFound => return Ok(()),
            Err(error) => {
                self.unreachable.insert(address.to_string());
                self.findings.unreadable.push(format!("cannot search {address} for an archive: {error}"));
                return Ok(());
            }
        };
        if lead == Lead::Named && inventory.backups.is_empty() && inventory.archives.is_empty() {
            return Err(inventory.empty_error());
        }
        self.with_archives.extend((!inventory.archives.is_empty()).then(|| address.to_string()));
        let mut listed: Vec<_> =
            inventory.archives.into_iter().map(|head| Candidate::Archive(Box::new(head))).collect();
        for SeriesEntry { name, manifest } in inventory.backups {
            let location = series::member(&inventory.location, &name);
            match manifest {
                Ok(Some(manifest)) => {
                    let is_wanted = lead == Lead::Named || manifest.taken_at() >= self.base.manifest().taken_at();
                    if is_wanted && !manifest.is_blank() && !manifest.is_rehearsal {
                        listed.push(Candidate::Backup(Box::new(CompleteBackup { location, manifest })));
                    }
                }
                Err(error) if location.address().time_in_name().is_none_or(|time| time >= self.base.time()) => {
                    self.findings.unreadable.push(error.message);
                }
                Ok(None) | Err(_) => {}
            }
        }
        for candidate in listed {
            if !self.is_of_target(&candidate) && self.seen.insert(candidate.location().address().to_string()) {
                self.candidates.push((candidate, lead));
            }
        }
        Ok(())
    }

    /// A cluster that is in use can get keys from a backup. Its own copies lack them, but have not revoked them.
    fn is_of_target(&self, candidate: &Candidate) -> bool {
        let target = self.options.target;
        let (cluster, archive) = match candidate {
            Candidate::Backup(backup) => (&backup.manifest.cluster, backup.manifest.archive.as_ref()),
            Candidate::Archive(head) => (&head.round.cluster, head.round.address.as_ref()),
        };
        let has_its_archive = target.archive.as_ref().is_some_and(|own| Some(&own.address) == archive);
        target.definitions_version > 0
            && (has_its_archive || (*cluster == target.id && target.id != self.base.manifest().cluster))
    }

    /// Takes a candidate that is named, expected, or of a related cluster.
    fn take_related(&mut self) -> Option<(Candidate, Lead)> {
        let is_related = |(candidate, lead): &(Candidate, Lead)| {
            let (cluster, lineage) = match candidate {
                _ if *lead == Lead::Named => return true,
                Candidate::Archive(head) if self.expected.contains_key(&head.archive.name(&head.round)) => return true,
                Candidate::Archive(head) => (&head.round.cluster, &head.round.lineage),
                Candidate::Backup(backup) => (&backup.manifest.cluster, &backup.manifest.lineage),
            };
            [cluster].into_iter().chain(lineage).any(|id| self.clusters.contains(id))
        };
        let position = self.candidates.iter().position(is_related)?;
        Some(self.candidates.remove(position))
    }

    /// Finds a further related cluster among the backups of earlier releases, which name no lineage. Returns whether
    /// there is one.
    async fn recognise_by_link_key(&mut self) -> bool {
        for (candidate, _) in &self.candidates {
            let Candidate::Backup(backup) = candidate else { continue };
            let Ok(copy) = DataCopy::from_backup((**backup).clone(), self.options.identity).await else { continue };
            if copy.link_key().await.is_ok_and(|key| key.is_some() && key == self.link_key) {
                return self.clusters.insert(backup.manifest.cluster.clone());
            }
        }
        false
    }

    async fn add(&mut self, candidate: Candidate, lead: Lead) -> Result<(), BackupError> {
        let problems = self.findings.unreadable.len();
        let opened = match &candidate {
            Candidate::Backup(backup) => self.open_backup(backup).await,
            Candidate::Archive(head) => self.open_archive(head).await,
        };
        let copies = opened.unwrap_or_else(|error| {
            let advice =
                if error.kind == BackupErrorKind::Usage { format!(": {}", error.advice) } else { String::new() };
            self.findings.unreadable.push(error.message + &advice);
            Vec::new()
        });
        // Unrelated clusters can be configured with the same id.
        if let Some(copy) = copies.first()
            && copy.link_key().await?.zip(self.link_key.as_ref()).is_some_and(|(key, own)| key != *own)
        {
            let message = format!("{} is of an unrelated cluster", copy.address());
            let error = BackupError::new(BackupErrorKind::Refused, message, "run the command again without it");
            return if lead == Lead::Named { Err(error) } else { Ok(()) };
        }
        match &candidate {
            Candidate::Backup(backup) => self.follow_backup(backup),
            Candidate::Archive(head) => self.follow_archive(head),
        }
        // The successor must not delete an archive whose opt-outs it may lack.
        let last = self.findings.archives.get_mut(&candidate.location().address().to_string());
        if let Some(last) = last.filter(|_| self.findings.unreadable.len() > problems) {
            *last = 0;
        }
        self.findings.copies.extend(copies);
        Ok(())
    }

    /// Opens a backup and its supplement.
    async fn open_backup(&mut self, backup: &CompleteBackup) -> Result<Vec<DataCopy>, BackupError> {
        self.check_format(&backup.location, backup.manifest.rows_format)?;
        let copy = DataCopy::from_backup(backup.clone(), self.options.identity).await?;
        copy.verify_list_and_keys().await?;
        let supplement = async {
            let Some(supplement) = copy.supplement(self.options.identity).await? else { return Ok(None) };
            self.check_format(&supplement.backup.location, supplement.manifest().rows_format)?;
            supplement.verify_list_and_keys().await.map(|()| Some(supplement))
        };
        let supplement = supplement.await.map_err(|error| self.findings.unreadable.push(error.message));
        Ok([copy].into_iter().chain(supplement.ok().flatten()).collect())
    }

    /// Opens an archive as far as it is intact. Returns nothing if it has no data that the restore lacks.
    async fn open_archive(&mut self, head: &ArchiveHead) -> Result<Vec<DataCopy>, BackupError> {
        let ArchiveHead { archive, round, is_expired, .. } = head;
        let was_never_complete = round.number > 0 && round.restorable_time.is_none();
        if *is_expired || was_never_complete || self.found.contains(&(archive.name(round), round.number)) {
            return Ok(Vec::new());
        }
        self.check_format(&archive.location, round.rows_format)?;
        let ArchiveInspection { plan, damage, .. } = archive.inspect(archive.newest_number().await?, &|_| ()).await?;
        if plan.is_none() || !damage.is_empty() {
            let cause = damage.first().map_or("it has no complete base", String::as_str);
            self.findings.unreadable.push(format!("the archive {} is incomplete: {cause}", archive.location.address()));
        }
        let Some(plan) = plan else { return Ok(Vec::new()) };
        Ok(vec![DataCopy::from_archive(archive.clone(), plan, self.options.identity).await?])
    }

    fn check_format(&self, location: &StoreDirectory, format: u32) -> Result<(), BackupError> {
        if format <= self.options.target.format {
            return Ok(());
        }
        let message = format!("{} needs data format {format}", location.address());
        Err(BackupError::new(BackupErrorKind::Refused, message, ""))
    }

    fn finish(mut self) -> Findings {
        for (name, address) in self.expected {
            let location = address.parse().map_or_default(|it: StoreAddress| it.location().to_string());
            if self.unreachable.contains(&location) {
                self.findings.archives.insert(address, 0);
            } else if self.found.iter().all(|(found, _)| *found != name) {
                self.findings.unreadable.push(format!("the archive {address} is missing"));
            }
        }
        for location in self.expected_locations.difference(&self.unreachable) {
            if !self.with_archives.contains(location) {
                self.findings.unreadable.push(format!("the archive in {location} is missing"));
            }
        }
        self.findings
    }
}

impl Candidate {
    fn location(&self) -> &StoreDirectory {
        match self {
            Self::Backup(backup) => &backup.location,
            Self::Archive(head) => &head.archive.location,
        }
    }
}
