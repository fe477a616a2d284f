//! `baton.v1.SuppressionService`, answered by the leader of the system group, which keeps the audit log.

use std::sync::Arc;

use baton_model::catalogue::ChannelKind;
use baton_model::printable::one_line;
use baton_model::suppression::{Cause, Entry, KINDS, Record, Scope};
use baton_model::text_id::{CustomerId, Owner};
use baton_ports::gateway::{LiftRequest, NewSuppression, SuppressionFilter, Suppressions, WrittenAddress};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::suppression_service_client::SuppressionServiceClient;
use tonic::{Request, Response, Status};

use crate::forward::{Way, method};
use crate::page;
use crate::request::{RequestError, check_workspace, instant, note, optional, owner, wrong};
use crate::status::Failure;

/// The most bytes of an address, and of the id of a statement.
const TEXT_BYTES_MAX: usize = 256;

/// How much is kept of a reason.
const DETAIL_CHARS_MAX: usize = 200;

/// The service.
pub(crate) struct SuppressionService {
    pub(crate) suppressions: Arc<dyn Suppressions>,
    pub(crate) way: Way,
}

#[tonic::async_trait]
impl pb::suppression_service_server::SuppressionService for SuppressionService {
    async fn list(
        &self,
        request: Request<pb::ListSuppressionsRequest>,
    ) -> Result<Response<pb::ListSuppressionsResponse>, Status> {
        self.way.decide(request, |request| self.page(request, None), method!(SuppressionServiceClient::list)).await
    }

    async fn add(
        &self,
        request: Request<pb::AddSuppressionRequest>,
    ) -> Result<Response<pb::AddSuppressionResponse>, Status> {
        let here = |pb::AddSuppressionRequest { workspace, suppression, by }| async move {
            check_workspace(workspace)?;
            let entry =
                parse(suppression.ok_or_else(|| wrong("suppression", "is missing: write at least `address`"))?)?;
            let added = self.suppressions.add(vec![entry], owner(&by)?, None).await?.pop().unwrap_or(Ok(false));
            Ok(pb::AddSuppressionResponse { changed: added.map_err(|message| wrong("address", message))? })
        };
        self.way.decide(request, here, method!(SuppressionServiceClient::add)).await
    }

    async fn lift(
        &self,
        request: Request<pb::LiftSuppressionRequest>,
    ) -> Result<Response<pb::LiftSuppressionResponse>, Status> {
        let here = |request| async move {
            Ok(pb::LiftSuppressionResponse { changed: self.suppressions.lift(parse_lift(request)?).await? })
        };
        self.way.decide(request, here, method!(SuppressionServiceClient::lift)).await
    }

    async fn import(
        &self,
        request: Request<pb::ImportSuppressionsRequest>,
    ) -> Result<Response<pb::ImportSuppressionsResponse>, Status> {
        self.way.decide(request, |request| self.import_here(request), method!(SuppressionServiceClient::import)).await
    }

    async fn export(
        &self,
        request: Request<pb::ExportSuppressionsRequest>,
    ) -> Result<Response<pb::ListSuppressionsResponse>, Status> {
        let here = |pb::ExportSuppressionsRequest { filter, by }| async move {
            let (filter, by) = (filter.unwrap_or_default(), owner(&by)?);
            let exported_by = filter.page_token.is_empty().then_some(by);
            self.page(filter, exported_by).await
        };
        self.way.decide(request, here, method!(SuppressionServiceClient::export)).await
    }
}

impl SuppressionService {
    async fn page(
        &self,
        request: pb::ListSuppressionsRequest,
        exported_by: Option<Owner>,
    ) -> Result<pb::ListSuppressionsResponse, Failure> {
        let pb::ListSuppressionsRequest {
            workspace,
            address,
            channel_type,
            cause,
            include_lifted,
            page_size,
            page_token,
        } = request;
        check_workspace(workspace)?;
        let list = format!("suppressions {channel_type}\0{cause}\0{include_lifted}");
        let after = page::place(&list, &page_token)?.map(|place| place.parse().map_err(|_| page::invalid()));
        let filter = SuppressionFilter {
            address: (!address.is_empty()).then(|| written(address, "")).transpose()?.map(|address| address.text),
            kind: parse_kind(&channel_type)?,
            cause: parse_cause(&cause)?,
            includes_lifted: include_lifted,
            after: after.transpose()?,
            limit: page::size(page_size)?,
        };
        let found = self.suppressions.list(filter, exported_by).await?;
        Ok(pb::ListSuppressionsResponse {
            suppressions: found.records.into_iter().flat_map(to_pb).collect(),
            next_page_token: found.next.map(|next| page::token(&list, &next.to_string())).unwrap_or_default(),
        })
    }

    async fn import_here(
        &self,
        request: pb::ImportSuppressionsRequest,
    ) -> Result<pb::ImportSuppressionsResponse, Failure> {
        let pb::ImportSuppressionsRequest { workspace, suppressions, by, name } = request;
        check_workspace(workspace)?;
        if name.is_empty() || name.len() > TEXT_BYTES_MAX {
            return Err(
                wrong("name", format!("must have 1 to {TEXT_BYTES_MAX} bytes: write the name of the file")).into()
            );
        }
        let (mut entries, mut places, mut response) =
            (Vec::new(), Vec::new(), pb::ImportSuppressionsResponse::default());
        for (index, suppression) in (0..).zip(suppressions) {
            match parse(suppression) {
                Ok(entry) => {
                    entries.push(entry);
                    places.push(index);
                }
                Err(error) => response.rejected.push(pb::RejectedSuppression { index, message: error.to_string() }),
            }
        }
        let added = self.suppressions.add(entries, owner(&by)?, Some(one_line(&name, TEXT_BYTES_MAX))).await?;
        for (index, added) in places.into_iter().zip(added) {
            match added {
                Ok(changed) => response.changed += u32::from(changed),
                Err(message) => {
                    response.rejected.push(pb::RejectedSuppression { index, message: format!("address: {message}") });
                }
            }
        }
        response.rejected.sort_by_key(|rejected| rejected.index);
        Ok(response)
    }
}

/// The id of a statement; `None` for a new one.
pub(crate) fn statement_id(id: String) -> Result<Option<String>, RequestError> {
    if id.len() > TEXT_BYTES_MAX {
        return Err(wrong("id", format!("has {} bytes: write at most {TEXT_BYTES_MAX}", id.len())));
    }
    Ok(Some(id).filter(|id| !id.is_empty()))
}

fn parse(suppression: pb::Suppression) -> Result<NewSuppression, RequestError> {
    let pb::Suppression { address, channel_type, cause, scope, time, id, detail, .. } = suppression;
    let cause = parse_cause(&cause)?.unwrap_or(Cause::Manual);
    let usual = if cause == Cause::Unsubscribe { Scope::Marketing } else { Scope::Everything };
    Ok(NewSuppression {
        address: written(address, &channel_type)?,
        cause,
        scope: parse_scope(&scope)?.unwrap_or(usual),
        at: instant("time", time)?,
        id: statement_id(id)?,
        detail: one_line(&detail, DETAIL_CHARS_MAX),
    })
}

fn parse_lift(request: pb::LiftSuppressionRequest) -> Result<LiftRequest, RequestError> {
    let pb::LiftSuppressionRequest { workspace, address, channel_type, cause, scope, by, reason, customer_id, id } =
        request;
    check_workspace(workspace)?;
    Ok(LiftRequest {
        address: written(address, &channel_type)?,
        cause: parse_cause(&cause)?,
        scope: parse_scope(&scope)?,
        customer: optional("customer_id", &customer_id, CustomerId::new)?,
        id: statement_id(id)?,
        by: owner(&by)?,
        reason: one_line(&note(reason)?, DETAIL_CHARS_MAX),
    })
}

fn written(text: String, channel_type: &str) -> Result<WrittenAddress, RequestError> {
    if text.trim().is_empty() || text.len() > TEXT_BYTES_MAX || text.trim().contains(char::is_control) {
        return Err(wrong(
            "address",
            format!("must be one line of 1 to {TEXT_BYTES_MAX} bytes, such as `ada@example.org`"),
        ));
    }
    Ok(WrittenAddress { text, kind: parse_kind(channel_type)? })
}

fn parse_kind(name: &str) -> Result<Option<ChannelKind>, RequestError> {
    one_of("channel_type", name, &KINDS, ChannelKind::name)
}

fn parse_cause(name: &str) -> Result<Option<Cause>, RequestError> {
    one_of("cause", name, &Cause::ALL, Cause::name)
}

fn one_of<T: Copy>(
    field: &'static str,
    written: &str,
    all: &[T],
    name: fn(T) -> &'static str,
) -> Result<Option<T>, RequestError> {
    let known = all.iter().copied().find(|one| name(*one).eq_ignore_ascii_case(written));
    if known.is_none() && !written.is_empty() {
        let names: Vec<&str> = all.iter().copied().map(name).collect();
        return Err(wrong(
            field,
            format!("`{}` is not known: write one of {}", one_line(written, 40), names.join(", ")),
        ));
    }
    Ok(known)
}

fn parse_scope(written: &str) -> Result<Option<Scope>, RequestError> {
    Ok(Some(match (written, written.strip_prefix("topic:")) {
        ("", _) => return Ok(None),
        ("everything", _) => Scope::Everything,
        ("marketing", _) => Scope::Marketing,
        (_, Some(topic)) => Scope::Topic(topic.parse().map_err(|error| wrong("scope", error))?),
        _ => {
            let instead = "write `everything`, `marketing`, or `topic:` and the id of a topic";
            return Err(wrong("scope", format!("`{}` is not known: {instead}", one_line(written, 40))));
        }
    }))
}

fn to_pb(Record { address, entries, .. }: Record) -> impl Iterator<Item = pb::Suppression> {
    entries.into_iter().map(move |Entry { cause, scope, is_active, at, id, by, detail }| pb::Suppression {
        address: address.as_ref().map(|address| address.text.clone()).unwrap_or_default(),
        channel_type: address.as_ref().map(|address| address.kind.name().to_owned()).unwrap_or_default(),
        cause: cause.name().to_owned(),
        scope: scope.to_string(),
        time: Some(baton_wire::instant::to_pb(at)),
        id,
        by,
        detail,
        lifted: !is_active,
    })
}
