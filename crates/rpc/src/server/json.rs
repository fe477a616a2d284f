//! Serves the API as JSON over HTTP.
//!
//! A request such as `POST /baton.v1.CustomerService/Get` passes the same access control as gRPC. Its body becomes one
//! gRPC frame for the same routes, and the response frame or status is converted back to JSON. Handlers cannot tell the
//! difference.

use std::sync::{Arc, LazyLock};

use baton_wire::json::{JsonFault, JsonMethod, from_status, openapi};
use baton_wire::limits::REQUEST_BYTES_MAX;
use http_body_util::{BodyExt, Full, LengthLimitError, Limited};
use tonic::body::Body;
use tonic::codegen::http::header::{
    ALLOW, CACHE_CONTROL, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, HeaderValue, RETRY_AFTER, WWW_AUTHENTICATE,
    X_CONTENT_TYPE_OPTIONS,
};
use tonic::codegen::http::{Method, Request, Response, StatusCode, Version};
use tonic::codegen::{Bytes, StdError};
use tonic::service::Routes;
use tonic::{Code, Status};
use tonic_types::StatusExt;

use super::admitted_call::AdmittedCall;
use super::budget::{CallMemory, PREFIX_BYTES};
use super::guard::call_admitted;
use super::gzip;
use crate::status::RpcError;

const OPENAPI_PATH: &str = "/openapi.json";

const JSON: &str = "application/json";

static OPENAPI: LazyLock<Bytes> = LazyLock::new(|| format!("{:#}\n", openapi()).into());

/// The target of an HTTP request that is not gRPC.
pub(super) enum JsonRoute {
    /// The OpenAPI document.
    OpenApi,
    /// A unary method.
    Call(JsonMethod),
}

/// Why an HTTP request cannot be converted to a gRPC call.
#[derive(Debug, thiserror::Error)]
pub enum JsonRequestError {
    #[error(
        "unknown method: send a POST request to a path such as /baton.v1.EventService/Ingest; {OPENAPI_PATH} lists \
         all methods"
    )]
    NoMethod,
    #[error("this is a streaming method and requires gRPC")]
    Stream,
    #[error("this path accepts only {0} requests")]
    Verb(&'static str),
    #[error("the body is not declared as JSON: send `Content-Type: {JSON}`")]
    ContentType,
    #[error("unsupported `Content-Encoding`: use gzip, or send the body uncompressed")]
    Compressed,
    #[error("the request is larger than {REQUEST_BYTES_MAX} bytes: split it into smaller requests")]
    TooLarge,
    #[error(transparent)]
    Body(JsonFault),
}

/// Returns whether a request is gRPC. That includes an HTTP/2 POST without a content type, which tonic also serves.
pub(super) fn is_grpc(request: &Request<Body>) -> bool {
    let is_declared = request
        .headers()
        .get(CONTENT_TYPE)
        .map(|content_type| content_type.as_bytes().starts_with(b"application/grpc"));
    request.version() == Version::HTTP_2 && is_declared.unwrap_or(request.method() == Method::POST)
}

impl JsonRoute {
    /// Selects the route by the request's path, and checks the HTTP method.
    pub(super) fn from_request(request: &Request<Body>) -> Result<Self, JsonRequestError> {
        let (route, verb) = match request.uri().path() {
            OPENAPI_PATH => (Self::OpenApi, "GET"),
            path => match JsonMethod::at(path).ok_or(JsonRequestError::NoMethod)? {
                method if method.is_unary() => (Self::Call(method), "POST"),
                _ => return Err(JsonRequestError::Stream),
            },
        };
        if request.method() == verb { Ok(route) } else { Err(JsonRequestError::Verb(verb)) }
    }

    /// Serves a request that has passed access control.
    pub(super) async fn serve(
        self,
        mut routes: Routes,
        request: Request<Body>,
        admitted: Arc<AdmittedCall>,
    ) -> Response<Body> {
        let Self::Call(method) = self else { return respond(StatusCode::OK, OPENAPI.clone()) };
        let request = match to_grpc_request(&method, request, &admitted).await {
            Ok(request) => request,
            Err(response) => return *response,
        };
        match response_to_json(&method, call_admitted(&mut routes, request, admitted).await).await {
            Ok(json) => respond(StatusCode::OK, json),
            Err(status) => status_response(&status),
        }
    }
}

async fn to_grpc_request(
    method: &JsonMethod,
    request: Request<Body>,
    admitted: &Arc<AdmittedCall>,
) -> Result<Request<Body>, Box<Response<Body>>> {
    let (mut head, body) = request.into_parts();
    let refuse = |error: JsonRequestError| {
        match error {
            JsonRequestError::TooLarge => admitted.gatekeeper.count_refusal("too_large"),
            JsonRequestError::Compressed => admitted.gatekeeper.count_refusal("compressed"),
            _ => {}
        }
        Box::new(refusal_response(error))
    };
    let header = |name| head.headers.get(name).and_then(|value| value.to_str().ok());
    // This prevents cross-site requests: a browser sends this content type only after a CORS preflight, which this
    // server never approves.
    let content_type = header(CONTENT_TYPE).and_then(|content_type| content_type.split(';').next());
    if !content_type.is_some_and(|content_type| content_type.trim().eq_ignore_ascii_case(JSON)) {
        return Err(refuse(JsonRequestError::ContentType));
    }
    let is_compressed = match header(CONTENT_ENCODING) {
        None | Some("identity") => false,
        Some(encoding) if encoding.eq_ignore_ascii_case("gzip") => true,
        Some(_) => return Err(refuse(JsonRequestError::Compressed)),
    };
    let length = header(CONTENT_LENGTH).and_then(|length| length.parse::<usize>().ok());
    if length.is_some_and(|length| length > REQUEST_BYTES_MAX) {
        return Err(refuse(JsonRequestError::TooLarge));
    }
    let mut body = Limited::new(admitted.watch_request(body), REQUEST_BYTES_MAX);
    let body = match receive(&mut body, length.unwrap_or(0), &admitted.memory).await {
        Ok(body) => body,
        Err(error) if error.is::<LengthLimitError>() => return Err(refuse(JsonRequestError::TooLarge)),
        Err(error) => {
            let status = Status::from_error(error);
            // An HTTP/1 client reads the response only after it has sent its body, and would otherwise see a reset.
            while status.code() == Code::ResourceExhausted && body.frame().await.is_some_and(|frame| frame.is_ok()) {}
            return Err(Box::new(status_response(&status)));
        }
    };
    let decompress = || {
        admitted.memory.grow_to(body.len() + gzip::declared_size(&body)?)?;
        gzip::decompress(&body)
    };
    let body = match is_compressed.then(decompress).transpose() {
        Ok(decompressed) => decompressed.unwrap_or(body),
        Err(status) if status.code() == Code::OutOfRange => return Err(refuse(JsonRequestError::TooLarge)),
        Err(status) => return Err(Box::new(status_response(&status))),
    };
    let message = method.request(&body).map_err(|fault| refuse(JsonRequestError::Body(fault)))?;
    let length = u32::try_from(message.len()).map_err(|_| refuse(JsonRequestError::TooLarge))?;
    let frame = [&[0][..], &length.to_be_bytes(), &message].concat();
    head.headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
    head.headers.remove(CONTENT_LENGTH);
    Ok(Request::from_parts(head, Body::new(Full::new(Bytes::from(frame)))))
}

/// Reads a body within the port's budget. Its declared length is charged before, and anything further as it arrives.
async fn receive(body: &mut Limited<Body>, declared: usize, memory: &CallMemory) -> Result<Vec<u8>, StdError> {
    memory.reserve(declared)?;
    let mut bytes = Vec::with_capacity(declared);
    while let Some(frame) = body.frame().await {
        let data = frame?.into_data().unwrap_or_default();
        memory.grow_to(bytes.len() + data.len())?;
        bytes.extend_from_slice(&data);
    }
    memory.note_arrival();
    Ok(bytes)
}

/// Converts a gRPC response to JSON, or returns the error status from its trailers or headers.
async fn response_to_json(method: &JsonMethod, response: Response<Body>) -> Result<Bytes, Status> {
    let (head, body) = response.into_parts();
    let body = body.collect().await?;
    let status = Status::from_header_map(body.trailers().unwrap_or(&head.headers));
    if let Some(status) = status.filter(|status| status.code() != Code::Ok) {
        return Err(status);
    }
    let json = body.to_bytes().get(PREFIX_BYTES..).and_then(|message| method.answer(message));
    json.map(|json| format!("{json}\n").into()).ok_or_else(|| Status::internal("cannot decode the response"))
}

/// Builds the response for `error`, with a more specific HTTP status than its gRPC code gives where there is one.
pub(super) fn refusal_response(error: JsonRequestError) -> Response<Body> {
    let (status, allow) = match error {
        JsonRequestError::Verb(verb) => (Some(StatusCode::METHOD_NOT_ALLOWED), Some(verb)),
        JsonRequestError::ContentType | JsonRequestError::Compressed => {
            (Some(StatusCode::UNSUPPORTED_MEDIA_TYPE), None)
        }
        JsonRequestError::TooLarge => (Some(StatusCode::PAYLOAD_TOO_LARGE), None),
        JsonRequestError::NoMethod | JsonRequestError::Stream | JsonRequestError::Body(_) => (None, None),
    };
    let mut response = status_response(&RpcError::Json(error).into());
    *response.status_mut() = status.unwrap_or(response.status());
    response.headers_mut().extend(allow.map(|verb| (ALLOW, HeaderValue::from_static(verb))));
    response
}

/// Builds an error response whose body is `google.rpc.Status` as JSON.
pub(super) fn status_response(status: &Status) -> Response<Body> {
    let mut response = respond(http_status(status.code()), format!("{}\n", from_status(status)).into());
    if let Some(after) = status.get_details_retry_info().and_then(|retry| retry.retry_delay) {
        let seconds = after.as_secs() + u64::from(after.subsec_nanos() > 0);
        response.headers_mut().insert(RETRY_AFTER, seconds.max(1).into());
    }
    if status.code() == Code::Unauthenticated {
        response.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer realm=\"baton\""));
    }
    response
}

/// Maps a gRPC code to an HTTP status, as `google/rpc/code.proto` specifies.
fn http_status(code: Code) -> StatusCode {
    match code {
        Code::Ok => StatusCode::OK,
        Code::Cancelled => StatusCode::from_u16(499).expect("499 is a valid HTTP status"),
        Code::InvalidArgument | Code::FailedPrecondition | Code::OutOfRange => StatusCode::BAD_REQUEST,
        Code::Unauthenticated => StatusCode::UNAUTHORIZED,
        Code::PermissionDenied => StatusCode::FORBIDDEN,
        Code::NotFound => StatusCode::NOT_FOUND,
        Code::AlreadyExists | Code::Aborted => StatusCode::CONFLICT,
        Code::ResourceExhausted => StatusCode::TOO_MANY_REQUESTS,
        Code::Unknown | Code::Internal | Code::DataLoss => StatusCode::INTERNAL_SERVER_ERROR,
        Code::Unimplemented => StatusCode::NOT_IMPLEMENTED,
        Code::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
        Code::DeadlineExceeded => StatusCode::GATEWAY_TIMEOUT,
    }
}

fn respond(status: StatusCode, body: Bytes) -> Response<Body> {
    let response = Response::builder().status(status).header(CONTENT_TYPE, JSON).header(CONTENT_LENGTH, body.len());
    let response = response.header(CACHE_CONTROL, "no-store").header(X_CONTENT_TYPE_OPTIONS, "nosniff");
    response.body(Body::new(Full::new(body))).expect("the header values are valid")
}
