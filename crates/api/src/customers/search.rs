//! Searches all customers. Each call scans part of one shard, so it responds quickly however many customers there are.
//! The page token has the shard to continue in, the number of customers scanned, and the last customer.

mod filter;
mod text;

use std::cmp::Reverse;
use std::sync::Arc;

use baton_control::system::topology::Topology;
use baton_customer::{Customer, SectionSet};
use baton_model::ids::{DefinitionsVersion, SendId};
use baton_model::permission::{CustomerRecipient, EmailState};
use baton_model::printable::one_line;
use baton_model::profile::Profile;
use baton_model::tags::{tag_text, tags};
use baton_model::text_id::CustomerId;
use baton_ports::errors::QueryError;
use baton_ports::record_store::Records;
use baton_rpc::method;
use baton_rpc::page;
use baton_rpc::request::{RequestError, check_workspace, invalid_field, parse_optional_timestamp};
use baton_rpc::status::RpcError;
use baton_storage::records::{CustomerScan, GaugeCoverage, ScanDetail, gauge_coverage};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::customer_service_client::CustomerServiceClient;
use baton_wire::profile::email_status_to_pb;
use jiff::Timestamp;
use serde_json::{Value, json};
use tonic::{Request, Response, Status};

use self::filter::ContactFilter;
use self::text::{folded, in_events, plain};
use super::CustomerService;
use super::overview::parking_to_pb;
use crate::messages::list::{ListedSend, MessageFilter, SendView, load_views, matching, parse_filter};
use crate::page_budget;
use crate::scan_cursor::ScanCursor;

/// The most bytes of the search text.
const TEXT_BYTES_MAX: usize = 256;

/// The most messages that are returned for one customer. The newest are kept.
const SENDS_MAX: usize = 100;

/// Names and traits in results are cut to this length.
const CHARS_MAX: usize = 200;

/// The most tags that are returned for one customer.
const TAGS_MAX: usize = 100;

/// Statuses are read after the scan. A search by status therefore collects up to this many profiles for one page, and
/// the next page continues after them.
const CANDIDATES_MAX: usize = 1_000;

/// The conditions and the cursor of a search. A customer must match all conditions.
#[derive(Debug, Clone, PartialEq, Eq)]
struct SearchQuery {
    /// Must occur in the id, the name or a trait, ignoring case.
    text: String,
    /// The customer must have this trait, and `text` must occur in it.
    trait_name: Option<String>,
    /// `text` may also be a property of an event.
    in_events: bool,
    /// Only the newest messages of each page are wanted.
    newest: bool,
    /// Messages must be older than this one.
    before: Option<(Timestamp, SendId)>,
    /// Only parked customers, whose decisions are suspended.
    parked: bool,
    /// The customer must have a message that matches the filter, and the id if there is one.
    messages: Option<(MessageFilter, Option<SendId>)>,
    contact: ContactFilter,
    cursor: ScanCursor,
    /// The page ends at this many customers or messages.
    limit: usize,
}

/// The matches in one part of a shard.
#[derive(Default)]
struct SearchPage {
    found: Vec<pb::FoundCustomer>,
    /// The customers of `found`, unless the search is for messages.
    candidates: Vec<Candidate>,
    /// The number of customers scanned.
    searched: u64,
    /// The last customer scanned, or `None` at the end of the shard.
    after: Option<CustomerId>,
}

/// A customer who matches a search, apart from their email status.
struct Candidate {
    id: CustomerId,
    profile: Profile,
    /// The number of customers scanned, up to and including this one.
    searched: u64,
}

impl CustomerService {
    pub(super) async fn search_next_page(
        &self,
        request: Request<pb::SearchCustomersRequest>,
    ) -> Result<Response<pb::SearchCustomersResponse>, Status> {
        let topology = self.system.topology();
        let shard_count = topology.initial_shard_count();
        let list = list_name(request.get_ref());
        let contact = self.contact_filter(request.get_ref())?;
        let (search, before) = parse(request.get_ref(), contact, &list, &topology).map_err(RpcError::from)?;
        let cursor = search.cursor.clone();
        let shard = cursor.shard;
        let here = |_| async move {
            let wanted = search.contact.state;
            let limit = search.limit;
            let page = self.search_shard(search).await?;
            let SearchPage { found, searched, after, .. } = self.add_statuses(page, wanted, limit).await?;
            let searched_count = before.saturating_add(searched);
            let (searched_shards, progress) = cursor.advance(after);
            let cursor = if progress.is_array() {
                json!([searched_shards, searched_count, progress]).to_string()
            } else {
                format!("{searched_shards} {searched_count} {}", progress.as_str().unwrap_or_default())
            };
            Ok(pb::SearchCustomersResponse {
                customers: found,
                next_page_token: if searched_shards < shard_count {
                    page::encode_token(&list, &cursor)
                } else {
                    String::new()
                },
                searched_count,
                searched_shards,
                shard_count,
            })
        };
        self.forwarder.serve_on_shard_leader(shard, request, here, method!(CustomerServiceClient::search)).await
    }

    async fn search_shard(&self, mut search: SearchQuery) -> Result<SearchPage, QueryError> {
        let served = self.customers.served(search.cursor.shard)?;
        let version = self.definitions.version();
        let clock = Arc::clone(&self.clock);
        search.text = folded(&search.text);
        let read_page = move |records: &dyn Records| {
            let wants_dead =
                search.messages.as_ref().is_some_and(|(filter, _)| filter.state.as_deref() == Some("dead"));
            let scan = if (search.parked || wants_dead) && gauge_coverage(records)? == Some(GaugeCoverage::Complete) {
                CustomerScan::needing_attention(records, search.cursor.after.as_ref())
            } else {
                CustomerScan::new(records, search.cursor.after.as_ref(), ScanDetail::State)
            };
            let mut sections = SectionSet::PROFILE.with(SectionSet::FAILURES);
            if search.messages.is_some() {
                sections = sections.with(SectionSet::LEDGER);
            }
            if search.contact.segment.is_some() {
                sections = sections.with(SectionSet::SEGMENTS);
            }
            let limit = if search.contact.state.is_some() { CANDIDATES_MAX } else { search.limit };
            let mut scan = scan.reading(sections).with_budget(page_budget(clock));
            let mut page = SearchPage::default();
            let mut hits = Vec::new();
            let mut count = 0;
            for customer in &mut scan {
                let customer = customer?;
                if customer.id().is_sign_up() && search.messages.is_none() && !search.parked {
                    continue;
                }
                page.searched += 1;
                let mut failure = None;
                let match_events =
                    || in_events(records, customer.id(), &search.text).map_err(|error| failure = Some(error)).ok()?;
                if let Some((found, sends)) = match_customer(&customer, &search, version, match_events) {
                    count += sends.len().max(1);
                    hits.push((customer.id().clone(), found, sends));
                    page.candidates.extend(search.messages.is_none().then(|| Candidate {
                        id: customer.id().clone(),
                        profile: Profile::clone(customer.sections().profile),
                        searched: page.searched,
                    }));
                }
                failure.map_or(Ok(()), Err)?;
                if count >= limit && !search.newest {
                    break;
                }
            }
            if search.newest {
                keep_newest(&mut hits, search.limit);
            }
            page.after = scan.into_cursor();
            for (customer, found, sends) in hits {
                let mut sends = load_views(records, search.cursor.shard, &customer, sends)?;
                for view in &mut sends {
                    view.attempts.drain(..view.attempts.len().saturating_sub(1));
                }
                page.found.push(pb::FoundCustomer { messages: sends.iter().map(SendView::to_pb).collect(), ..found });
            }
            Ok(page)
        };
        served.scan(read_page).await
    }

    /// Gives the customers of a page their email status, and keeps the first `limit` who have the wanted one.
    async fn add_statuses(
        &self,
        mut page: SearchPage,
        wanted: Option<EmailState>,
        limit: usize,
    ) -> Result<SearchPage, RpcError> {
        let candidates = std::mem::take(&mut page.candidates);
        let people: Vec<_> =
            candidates.iter().map(|it| CustomerRecipient { id: &it.id, profile: &it.profile }).collect();
        let statuses = match self.email_statuses(&people).await {
            Ok(statuses) if !statuses.is_empty() => statuses,
            Err(error) if wanted.is_some() => return Err(error.into()),
            _ => return Ok(page),
        };
        for ((found, status), candidate) in std::mem::take(&mut page.found).into_iter().zip(statuses).zip(candidates) {
            if wanted.is_none_or(|wanted| wanted == status.state) {
                page.found.push(pb::FoundCustomer { email_status: Some(email_status_to_pb(status)), ..found });
            }
            if page.found.len() == limit && candidate.searched < page.searched {
                return Ok(SearchPage { searched: candidate.searched, after: Some(candidate.id), ..page });
            }
        }
        Ok(page)
    }
}

/// Returns the scope of page tokens. It includes the filters, so a token is not valid for another search.
fn list_name(request: &pb::SearchCustomersRequest) -> String {
    let pb::SearchCustomersRequest { text, trait_name, parked, messages, email_status, segment, tag, .. } = request;
    let pb::MessageSearch { journey, channel, state, id, .. } = messages.clone().unwrap_or_default();
    let has_messages = messages.is_some();
    // Other nodes check the token too, so this text must stay the same during a rolling upgrade.
    let contact = format!("\0{email_status}\0{segment}\0{tag}");
    let contact = contact.trim_end_matches('\0');
    format!("search {text}\0{trait_name}\0{parked}\0{has_messages}\0{journey}\0{channel}\0{state}\0{id}{contact}")
}

/// Parses a request. Also returns the number of customers that earlier pages scanned.
fn parse(
    request: &pb::SearchCustomersRequest,
    contact: ContactFilter,
    list: &str,
    topology: &Topology,
) -> Result<(SearchQuery, u64), RequestError> {
    let pb::SearchCustomersRequest {
        workspace,
        text,
        trait_name,
        parked,
        messages,
        page_size,
        page_token,
        in_events,
        ..
    } = request.clone();
    check_workspace(workspace)?;
    if text.len() > TEXT_BYTES_MAX {
        return Err(invalid_field("text", format!("is {} bytes long, but the limit is {TEXT_BYTES_MAX}", text.len())));
    }
    let pb::MessageSearch { newest, before_time, before_id, .. } = messages.clone().unwrap_or_default();
    let before_id = if before_id.is_empty() {
        SendId(0)
    } else {
        before_id.parse().map_err(|error| invalid_field("before_id", error))?
    };
    let before = parse_optional_timestamp("before_time", before_time)?.map(|at| (at, before_id));
    let messages = messages.map(|pb::MessageSearch { journey, channel, state, id, .. }| {
        let filter = parse_filter(pb::ListMessagesRequest { journey, channel, state, ..Default::default() }, list)?;
        Ok((filter, (!id.is_empty()).then(|| id.parse()).transpose().map_err(|error| invalid_field("id", error))?))
    });
    let cursor = page::decode_token(list, &page_token)?.unwrap_or_else(|| "0 0 ".to_owned());
    let read = || -> Option<(u32, u64, Value)> {
        if cursor.starts_with('[') {
            return serde_json::from_str(&cursor).ok();
        }
        let mut parts = cursor.splitn(3, ' ');
        let position = parts.next()?.parse().ok()?;
        let searched = parts.next()?.parse().ok()?;
        let after = parts.next().filter(|id| !id.is_empty());
        Some((position, searched, json!(after)))
    };
    let (position, searched, progress) = read().ok_or_else(page::invalid_token)?;
    let cursor = ScanCursor::parse(position, progress, &topology.slots, topology.initial_shard_count())
        .ok_or_else(page::invalid_token)?;
    let trait_name = Some(trait_name).filter(|name| !name.is_empty());
    let limit = page::size(page_size)?;
    let messages = messages.transpose()?;
    Ok((
        SearchQuery { text, trait_name, in_events, newest, before, parked, messages, contact, cursor, limit },
        searched,
    ))
}

/// Returns the customer and their matching messages, or `None` if the customer does not match.
fn match_customer(
    customer: &Customer,
    search: &SearchQuery,
    version: DefinitionsVersion,
    match_events: impl FnOnce() -> Option<(String, String)>,
) -> Option<(pb::FoundCustomer, Vec<ListedSend>)> {
    let sections = customer.sections();
    let parked = customer.parked(version);
    if (search.parked && parked.is_none()) || !search.contact.matches(customer) {
        return None;
    }
    let mut sends = Vec::new();
    if let Some((filter, id)) = &search.messages {
        sends = matching(sections.ledger, filter);
        sends.retain(|found| id.is_none_or(|id| id == found.send.id));
        sends.retain(|found| search.before.is_none_or(|before| sort_key(found) < before));
        sends.sort_unstable_by_key(|found| Reverse(sort_key(found)));
        sends.truncate(SENDS_MAX);
        sends.first()?;
    }
    let traits = &sections.profile.traits;
    let name = sections.profile.name();
    let has_text = |text: &str| folded(text).contains(&search.text);
    let of_trait = |name: &str| Some((name.to_owned(), plain(traits.get(name)?)));
    let matched = match &search.trait_name {
        Some(named) => Some(of_trait(named).filter(|(_, value)| has_text(value))?),
        None if has_text(customer.id().as_str()) || has_text(&name) => None,
        None => match traits.iter().find(|(_, value)| has_text(&plain(value))) {
            Some((name, _)) => of_trait(name),
            None => Some(search.in_events.then(match_events)??),
        },
    };
    let shown = ["email", "phone"].into_iter().filter_map(of_trait).chain(matched);
    let found = pb::FoundCustomer {
        customer_id: customer.id().to_string(),
        name: one_line(&name, CHARS_MAX),
        traits: shown.map(|(name, value)| (name, one_line(&value, CHARS_MAX))).collect(),
        parking: parked.map(parking_to_pb),
        tags: tags(traits).iter().take(TAGS_MAX).map(|tag| one_line(&tag_text(tag), CHARS_MAX)).collect(),
        ..Default::default()
    };
    Some((found, sends))
}

/// Removes all messages but the newest, and the customers who then have none.
fn keep_newest(hits: &mut Vec<(CustomerId, pb::FoundCustomer, Vec<ListedSend>)>, limit: usize) {
    let mut all: Vec<_> = hits.iter().flat_map(|(.., sends)| sends).map(|found| Reverse(sort_key(found))).collect();
    all.sort_unstable();
    let Some(Reverse(too_old)) = all.get(limit) else { return };
    hits.retain_mut(|(.., sends)| {
        sends.retain(|found| sort_key(found) > *too_old);
        !sends.is_empty()
    });
}

fn sort_key(found: &ListedSend) -> (Timestamp, SendId) {
    (found.send.decided_at, found.send.id)
}
