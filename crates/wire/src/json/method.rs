//! Transcodes the API's unary methods for JSON callers, using the descriptors: requests to protobuf, and responses and
//! errors to JSON.

use baton_model::byte_order_mark::without_mark;
use bytes::Bytes;
use prost_reflect::{DynamicMessage, MethodDescriptor};
use serde_json::{Value, json};
use tonic::body::Body;
use tonic::client::{Grpc, GrpcService};
use tonic::codegen::{Body as HttpBody, StdError};
use tonic::{Request, Response, Status};

use super::{DESCRIPTORS, PEER_PACKAGE, from_dynamic, request, to_standard_json};
use crate::unary::BytesCodec;

/// A method of the API.
#[derive(Debug, Clone)]
pub struct JsonMethod(pub(super) MethodDescriptor);

/// Why a JSON body is not a valid request.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {message}")]
pub struct JsonFault {
    /// The field's path, such as `events[2].type`, or `body` for the whole request.
    pub field: String,
    /// What is wrong, and what to write instead.
    pub message: String,
}

impl JsonMethod {
    /// The method of a path such as `/baton.v1.EventService/Ingest`.
    pub fn at(path: &str) -> Option<Self> {
        let (service, name) = path.strip_prefix('/')?.split_once('/')?;
        let service =
            DESCRIPTORS.get_service_by_name(service).filter(|service| service.package_name() != PEER_PACKAGE)?;
        service.methods().find(|method| method.name() == name).map(Self)
    }

    /// Every unary method.
    pub(super) fn all() -> impl Iterator<Item = Self> {
        let services = DESCRIPTORS.services().filter(|service| service.package_name() != PEER_PACKAGE);
        let methods = services.flat_map(|service| service.methods().map(Self).collect::<Vec<_>>());
        methods.filter(Self::is_unary)
    }

    /// Whether the method has one request and one response. Streams are available only over gRPC.
    pub fn is_unary(&self) -> bool {
        !self.0.is_client_streaming() && !self.0.is_server_streaming()
    }

    /// Encodes a JSON body as the method's protobuf request. An empty body gives a request with no field set.
    pub fn request(&self, body: &[u8]) -> Result<Vec<u8>, JsonFault> {
        let body = without_mark(body).trim_ascii_end();
        if body.is_empty() {
            return Ok(Vec::new());
        }
        request::encode(&self.0.input(), body)
    }

    /// Calls the method with an encoded request.
    pub async fn call<T>(&self, mut client: Grpc<T>, request: Request<Vec<u8>>) -> Result<Response<Value>, Status>
    where
        T: GrpcService<Body>,
        T::ResponseBody: HttpBody + Send + 'static,
        <T::ResponseBody as HttpBody>::Error: Into<StdError>,
    {
        let path = format!("/{}/{}", self.0.parent_service().full_name(), self.0.name());
        let path = path.parse().map_err(|_| Status::internal("the method has no valid path"))?;
        client.ready().await.map_err(|error| Status::unknown(format!("Service was not ready: {}", error.into())))?;
        let response = client.unary(request.map(Bytes::from), path, BytesCodec).await?;
        let json = self.answer(response.get_ref()).ok_or_else(|| Status::internal("the response cannot be decoded"))?;
        Ok(response.map(|_| json))
    }

    /// Converts an encoded response to JSON. Returns `None` if it is not a valid response of this method.
    pub fn answer(&self, encoded: &[u8]) -> Option<Value> {
        DynamicMessage::decode(self.0.output(), encoded).ok().map(|message| from_dynamic(&message))
    }
}

/// A status as `google.rpc.Status`, with its details.
pub fn from_status(status: &Status) -> Value {
    let descriptor = DESCRIPTORS.get_message_by_name("google.rpc.Status").expect("it is added to the contract");
    let details = DynamicMessage::decode(descriptor, status.details()).ok();
    let details = details.and_then(|message| to_standard_json(&message).get_mut("details").map(Value::take));
    json!({"code": status.code() as i32, "message": status.message(), "details": details.unwrap_or_else(|| json!([]))})
}

#[cfg(test)]
mod tests {
    use prost::Message;

    use super::*;
    use crate::event::CustomerEvent;
    use crate::json::as_set;
    use crate::pb::v1 as pb;

    fn ingest(body: &str) -> Result<pb::IngestRequest, JsonFault> {
        let encoded = JsonMethod::at("/baton.v1.EventService/Ingest").unwrap().request(body.as_bytes())?;
        Ok(pb::IngestRequest::decode(encoded.as_slice()).unwrap())
    }

    #[test]
    fn numbers_keep_their_digits_in_either_spelling_of_the_fields() {
        for numbers in [r#"{"cart":820982911946154508,"total":8}"#, r#"{"latitude":51.248178375505404}"#] {
            let body = format!(
                r#"{{"events": [{{"customerId": "ada", "message_id": "m", "type": 1, "name": "E", "properties": {numbers}}}]}}"#
            );
            let event = CustomerEvent::try_from(ingest(&body).unwrap().events.remove(0)).unwrap();
            assert_eq!(as_set(&pb::Event::from(event))["properties"].to_string(), numbers);
        }
        assert_eq!(ingest("\u{feff} \r\n"), Ok(pb::IngestRequest::default()));
    }

    #[test]
    fn errors_name_the_field_and_suggest_a_fix() {
        for (body, field, expected) in [
            ("{", "body", "invalid JSON"),
            ("[]", "body", "expected a map"),
            (r#"{"event": []}"#, "event", "expected one of workspace, events"),
            (
                r#"{"events": [{}, {"userId": "ada"}]}"#,
                "events[1].userId",
                "unknown field of Event: expected one of customer_id",
            ),
            (r#"{"events": [{"type": "track"}]}"#, "events[0].type", "use one of EVENT_TYPE_TRACK, "),
            (r#"{"events": [{"customer_id": 7}]}"#, "events[0].customer_id", "put the value in quotes"),
            (r#"{"events": {}}"#, "events", "expected a list"),
            (r#"{"events": [[]]}"#, "events[0]", "expected a map"),
            (r#"{"events": [{"properties": [1]}]}"#, "events[0].properties", "expected a"),
            (
                &format!(r#"{{"events": [{}7]}}"#, "{},".repeat(1_001)),
                "events",
                "too many events (1002): send at most 1000",
            ),
        ] {
            let fault = ingest(body).unwrap_err();
            assert!(fault.field == field && fault.message.contains(expected), "{body}: {fault}");
        }
    }

    #[test]
    fn peer_methods_are_not_served() {
        assert!(
            DESCRIPTORS.get_service_by_name("baton.peer.v1.PeerService").unwrap().methods().any(|m| m.name() == "Join")
        );
        assert!(JsonMethod::at("/baton.peer.v1.PeerService/Join").is_none());
    }
}
