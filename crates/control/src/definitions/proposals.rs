//! Proposals: changes to documents that are stored until a reviewer approves or rejects them.
//!
//! Every update holds the exclusive writer of the system group (the Raft group for cluster-wide state), and an approval
//! is written atomically with its publish. A proposal is *outdated* if one of its documents has changed since it was
//! made. That state is derived from the documents' versions, and not stored.

use baton_model::ids::DefinitionsVersion;
use baton_ports::errors::DefinitionsError;
use baton_ports::record_store::Records;
use baton_rpc::audit_actor::AuditActor;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::proposals::{proposal_details, proposal_details_write, proposal_write, proposals};
use baton_storage::records::{ReadRowError, audit_write, revision_at};
use baton_wire::credential::principal;
use baton_wire::instant;
use baton_wire::pb::v1 as pb;
use baton_wire::proposal::{APPROVED, OPEN, OUTDATED, REJECTED, decode, encode, is_fit, new_file};

use super::requests::ApplyRequest;
use super::{DefinitionStore, unavailable};
use crate::system::audit::AuditedCall;

/// The most open proposals.
const OPEN_MAX: usize = 100;

/// The most proposals that are stored. The oldest that is not open is deleted first.
const PROPOSALS_MAX: usize = 200;

impl DefinitionStore {
    /// All proposals without their details, newest first.
    pub async fn proposals(&self) -> Result<Vec<pb::Proposal>, DefinitionsError> {
        let version = self.version();
        let rows = self.system.read(proposals).await.map_err(|error| unavailable(&error))?;
        let all: Result<Vec<pb::Proposal>, _> = rows.iter().rev().map(|row| decode(row)).collect();
        let mut all = all.map_err(|error| unavailable(&error))?;
        let marked = self.system.read(move |records| {
            for proposal in all.iter_mut().filter(|proposal| proposal.state == OPEN) {
                if is_outdated(records, proposal, version)? {
                    OUTDATED.clone_into(&mut proposal.state);
                }
            }
            Ok(all)
        });
        marked.await.map_err(|error| unavailable(&error))
    }

    /// One proposal with its details.
    pub async fn proposal(&self, number: u64) -> Result<pb::Proposal, DefinitionsError> {
        let details = self.system.read(move |records| proposal_details(records, number)).await;
        let details = details.map_err(|error| unavailable(&error))?;
        let found = self.proposals().await?.into_iter().find(|proposal| proposal.number == number).zip(details);
        let (proposal, details) =
            found.ok_or(DefinitionsError::NotFound { kind: "Proposal".to_owned(), id: number.to_string() })?;
        Ok(pb::Proposal { details: Some(decode(&details).map_err(|error| unavailable(&error))?), ..proposal })
    }

    /// Stores a proposal under the next number, unless its author has an open one with the same changes.
    pub async fn propose(&self, mut proposal: pb::Proposal) -> Result<pb::Proposal, DefinitionsError> {
        let mut writer = self.writer().await?;
        let all = self.proposals().await?;
        let details = proposal.details.take().unwrap_or_default();
        let open = || all.iter().filter(|known| known.state == OPEN);
        let identity = |it: &pb::Proposal| {
            let finding = it.finding.as_ref().map(|finding| (finding.kind.clone(), finding.subject.clone()));
            (it.author.clone(), it.documents.clone(), finding)
        };
        for known in open().filter(|known| identity(known) == identity(&proposal)) {
            let known = self.proposal(known.number).await?;
            if known.details.as_ref().is_some_and(|known| known.changes == details.changes) {
                return Ok(known);
            }
        }
        if open().count() >= OPEN_MAX {
            return Err(refused(format!(
                "{OPEN_MAX} proposals are open already: approve or reject some of them first"
            )));
        }
        let number = all.first().map_or(0, |newest| newest.number) + 1;
        let create_time = Some(instant::to_pb(self.clock.now()));
        let proposal = pb::Proposal { number, state: OPEN.to_owned(), create_time, ..proposal };
        let mut rows = vec![row(&proposal), proposal_details_write(number, Some(encode(&details)))];
        for old in all.iter().rev().filter(|old| old.state != OPEN).take((all.len() + 1).saturating_sub(PROPOSALS_MAX))
        {
            rows.extend([proposal_write(old.number, None), proposal_details_write(old.number, None)]);
        }
        writer.write(rows, writer.version()).await.map_err(|error| unavailable(&error))?;
        Ok(pb::Proposal { details: Some(details), ..proposal })
    }

    /// Publishes the changes of an open proposal.
    pub async fn approve(
        &self,
        number: u64,
        by: &AuditActor,
        comment: String,
    ) -> Result<pb::Proposal, DefinitionsError> {
        let mut writer = self.writer().await?;
        let proposal = self.proposal(number).await?;
        let obstacle = match proposal.state.as_str() {
            APPROVED if proposal.reviewer == by.as_str() => return Ok(proposal),
            APPROVED | REJECTED => return Err(already_reviewed(&proposal)),
            _ if proposal.is_note => "it is a note without changes: reject it to dismiss it".to_owned(),
            OUTDATED => format!(
                "it is outdated, because {} changed after version {}: propose the change again",
                proposal.documents.join(" or "),
                proposal.base_version
            ),
            _ if principal(&proposal.author) == principal(by.as_str()) => {
                format!("it was made by {}, too: ask another person to approve it", principal(by.as_str()))
            }
            _ => String::new(),
        };
        if !obstacle.is_empty() {
            return Err(refused(format!("proposal {number} cannot be approved: {obstacle}")));
        }
        let sources = self.files_for_changes(proposal.details.as_ref().map_or(&[], |details| &details.changes)).await?;
        let tool = format!("proposal {number} of {}", proposal.author);
        let request =
            ApplyRequest { sources, by: by.clone(), tool, is_fit: is_fit(&proposal), ..ApplyRequest::default() };
        let approved = pb::Proposal {
            published_version: self.version().0 + 1,
            ..self.with_review(proposal, APPROVED, by.to_string(), comment)
        };
        self.apply_with_writer(
            Some(&mut writer),
            &request,
            &format!("proposal approve {number}"),
            vec![row(&approved)],
        )
        .await?;
        Ok(approved)
    }

    /// Closes a proposal that is open or outdated.
    pub async fn reject(
        &self,
        number: u64,
        by: &AuditActor,
        comment: String,
    ) -> Result<pb::Proposal, DefinitionsError> {
        let mut writer = self.writer().await?;
        let proposal = self.proposal(number).await?;
        match proposal.state.as_str() {
            REJECTED => return Ok(proposal),
            APPROVED => return Err(already_reviewed(&proposal)),
            _ => {}
        }
        let entry =
            self.system.next_audit_entry(AuditedCall::new(format!("proposal reject {number}"), by), Vec::new()).await;
        let mut rows = vec![audit_write(&entry.map_err(|error| unavailable(&error))?)];
        let rejected = self.with_review(proposal, REJECTED, by.to_string(), comment);
        rows.push(row(&rejected));
        writer.write(rows, writer.version()).await.map_err(|error| unavailable(&error))?;
        Ok(rejected)
    }

    /// Converts changes to the files of a publish request. A document that is already published keeps its file name and
    /// line.
    pub async fn files_for_changes(
        &self,
        changes: &[pb::DocumentChange],
    ) -> Result<Vec<pb::DocumentFile>, DefinitionsError> {
        let published = self.views().await?;
        let file = |pb::DocumentChange { name, text, .. }: &pb::DocumentChange| {
            let before = published.iter().find(|view| name.split_once('/') == Some((&view.kind, &view.id)));
            before
                .map_or_else(|| pb::DocumentFile { name: new_file(name), text: text.clone() }, |it| it.with_text(text))
        };
        Ok(changes.iter().map(file).collect())
    }

    fn with_review(&self, proposal: pb::Proposal, state: &str, reviewer: String, comment: String) -> pb::Proposal {
        let review_time = Some(instant::to_pb(self.clock.now()));
        pb::Proposal { state: state.to_owned(), reviewer, review_time, comment, ..proposal }
    }
}

fn is_outdated(
    records: &dyn Records,
    proposal: &pb::Proposal,
    newest: DefinitionsVersion,
) -> Result<bool, ReadRowError> {
    for (kind, id) in proposal.documents.iter().filter_map(|name| name.split_once('/')) {
        if revision_at(records, kind, id, newest)?.is_some_and(|revision| revision.version.0 > proposal.base_version) {
            return Ok(true);
        }
    }
    Ok(false)
}

fn row(proposal: &pb::Proposal) -> RowWrite {
    proposal_write(proposal.number, Some(encode(&pb::Proposal { details: None, ..proposal.clone() })))
}

fn already_reviewed(pb::Proposal { number, state, reviewer, .. }: &pb::Proposal) -> DefinitionsError {
    refused(format!("proposal {number} was already {state} by {reviewer}"))
}

fn refused(reason: String) -> DefinitionsError {
    DefinitionsError::Proposal { reason }
}
