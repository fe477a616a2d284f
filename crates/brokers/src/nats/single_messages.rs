//! Gets past messages whose headers are not UTF-8.
//!
//! The client drops its connection when a consumer delivers one. The request for a single message returns the headers
//! in Base64, so this reads one message at a time until none has been unreadable for a while. It then fails, and its
//! reader opens a consumer again.

use std::collections::{BTreeMap, VecDeque};

use async_nats::Client;
use async_nats::jetstream::response::Response;
use async_nats::jetstream::stream::{RawMessage, Stream};
use async_nats::jetstream::{self, Context, ErrorCode};
use base64::prelude::{BASE64_STANDARD, Engine};
use baton_model::source::SourcePayload;
use baton_ports::broker::{BrokerError, BrokerPartition, FETCH_BYTES_MAX, FetchedRecords};
use futures::FutureExt;
use futures::future::BoxFuture;
use jiff::Timestamp;

use super::{UNACKNOWLEDGED_MAX, broker_error, extent};

/// The most requests of one fetch.
const FETCH_REQUESTS_MAX: usize = 100;

pub(super) struct SingleMessageReader {
    context: Context,
    stream: Stream,
    /// The first sequence number that the reader needs.
    from: u64,
    /// The next sequence number to request. A work queue's consumer starts at its oldest message, so an unreadable one
    /// must not stay there.
    next: u64,
    is_queue: bool,
    /// The unreadable messages of a work queue, which are deleted instead of being acknowledged.
    unreadable: VecDeque<u64>,
    /// How many more consecutive readable messages make this reader stop.
    remaining: usize,
    /// Whether an empty fetch has made the caller store its offset.
    is_stored: bool,
}

#[derive(serde::Deserialize)]
struct GetMessageResponse {
    message: RawMessage,
}

impl SingleMessageReader {
    pub(super) fn new(client: Client, stream: Stream, from: u64, is_queue: bool) -> Self {
        let next = if is_queue { extent(&stream.cached_info().state).start } else { from };
        Self {
            context: jetstream::new(client),
            stream,
            from,
            next,
            is_queue,
            unreadable: VecDeque::new(),
            remaining: UNACKNOWLEDGED_MAX,
            is_stored: false,
        }
    }

    async fn fetch_some(&mut self) -> Result<FetchedRecords, BrokerError> {
        if self.is_stored {
            return Err(BrokerError("reconnecting after messages that a consumer could not deliver".to_owned()));
        }
        self.is_stored = self.remaining == 0;
        let mut records = Vec::new();
        let mut bytes = 0;
        while self.remaining > 0 && records.len() < FETCH_REQUESTS_MAX && bytes < FETCH_BYTES_MAX {
            let Some(message) = self.request().await? else {
                self.remaining = 0;
                break;
            };
            let record = self.accept_message(message)?;
            bytes += record.body.len();
            records.extend((record.offset >= self.from).then_some(record));
        }
        Ok(FetchedRecords { records, next: self.next, has_reconnected: false })
    }

    /// The first message at or after the next sequence number.
    async fn request(&self) -> Result<Option<RawMessage>, BrokerError> {
        let subject = format!("STREAM.MSG.GET.{}", self.stream.cached_info().config.name);
        let problem = format!(
            "the connection keeps dropping at sequence {}, and a request to `$JS.API.{subject}` failed",
            self.next
        );
        let response = self.context.request(subject, &serde_json::json!({"seq": self.next, "next_by_subj": ">"})).await;
        match response.map_err(|error| broker_error(&problem, error))? {
            Response::Ok(GetMessageResponse { message }) => Ok(Some(message)),
            Response::Err { error } if error.error_code() == ErrorCode::NO_MESSAGE_FOUND => Ok(None),
            Response::Err { error } => Err(broker_error(problem, error)),
        }
    }

    fn accept_message(
        &mut self,
        RawMessage { subject, sequence, payload, headers, time }: RawMessage,
    ) -> Result<SourcePayload, BrokerError> {
        let decode =
            |text| BASE64_STANDARD.decode(text).map_err(|error| broker_error("cannot decode a message", error));
        let block = decode(headers.unwrap_or_default())?;
        self.next = sequence + 1;
        self.remaining -= 1;
        if str::from_utf8(&block).is_err() {
            self.remaining = UNACKNOWLEDGED_MAX;
            self.unreadable.extend(self.is_queue.then_some(sequence));
        }
        let mut headers = BTreeMap::<String, String>::new();
        for (name, value) in String::from_utf8_lossy(&block).lines().skip(1).filter_map(|line| line.split_once(':')) {
            let values = headers.entry(name.to_ascii_lowercase()).or_default();
            values.extend([if values.is_empty() { "" } else { ", " }, value.trim()]);
        }
        let nanos = time.unix_timestamp_nanos();
        let name = super::record_name(&self.stream.cached_info().config.name, sequence, nanos);
        Ok(SourcePayload {
            offset: sequence,
            name,
            at: Timestamp::from_nanosecond(nanos).ok(),
            headers,
            key: Some(subject),
            body: decode(payload)?.into(),
        })
    }
}

impl BrokerPartition for SingleMessageReader {
    fn fetch(&mut self) -> BoxFuture<'_, Result<FetchedRecords, BrokerError>> {
        self.fetch_some().boxed()
    }

    fn acknowledge(&mut self, before: u64) -> BoxFuture<'_, Result<(), BrokerError>> {
        async move {
            while let Some(sequence) = self.unreadable.pop_front_if(|sequence| *sequence < before) {
                self.stream.delete_message(sequence).await.map_err(|error| {
                    broker_error(format_args!("cannot delete message {sequence}, whose headers are not UTF-8"), error)
                })?;
            }
            Ok(())
        }
        .boxed()
    }
}
