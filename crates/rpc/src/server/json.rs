//! The API as JSON over HTTP. A request becomes a gRPC call of the same routes, behind the same guard; no method knows the difference.
//!
//! ```text
//! POST /baton.v1.CustomerService/Get, JSON ─▶ guard ─▶ one gRPC frame ─▶ routes ─▶ frame or status ─▶ JSON
//! ```

use std::sync::{Arc, LazyLock};

use baton_wire::json::{JsonFault, JsonMethod, from_status, openapi};
use baton_wire::limits::REQUEST_BYTES_MAX;
use http_body_util::{BodyExt, Full, LengthLimitError, Limited};
use tonic::body::Body;
use tonic::codegen::Bytes;
use tonic::codegen::http::header::{
    ALLOW, CACHE_CONTROL, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, HeaderValue, RETRY_AFTER, WWW_AUTHENTICATE,
    X_CONTENT_TYPE_OPTIONS,
};
use tonic::codegen::http::{Method, Request, Response, StatusCode, Version};
use tonic::service::Routes;
use tonic::{Code, Status};
use tonic_types::StatusExt;

use super::guard::call;
use super::pass::Pass;
use crate::status::Failure;

/// Where the description of the API is.
const OPENAPI_PATH: &str = "/openapi.json";

const JSON: &str = "application/json";

/// What stands before a message of gRPC: whether it is compressed, and its length.
const FRAME_HEAD_BYTES: usize = 5;

static OPENAPI: LazyLock<Bytes> = LazyLock::new(|| format!("{:#}\n", openapi()).into());

/// What a request that is not gRPC asks for.
pub(super) enum Asked {
    /// The OpenAPI document.
    Description,
    /// A unary method.
    Call(JsonMethod),
}

/// Why a request is no call.
#[derive(Debug, thiserror::Error)]
pub enum JsonError {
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
    #[error("compressed requests are not supported: send the body uncompressed, without `Content-Encoding`")]
    Compressed,
    #[error("the request is larger than {REQUEST_BYTES_MAX} bytes: split it into smaller requests")]
    TooLarge,
    #[error(transparent)]
    Body(JsonFault),
}

/// Whether a request is gRPC. tonic serves one without a content type, too.
pub(super) fn is_grpc(request: &Request<Body>) -> bool {
    let is_declared = request.headers().get(CONTENT_TYPE).map(|kind| kind.as_bytes().starts_with(b"application/grpc"));
    request.version() == Version::HTTP_2 && is_declared.unwrap_or(request.method() == Method::POST)
}

impl Asked {
    /// By verb and path.
    pub(super) fn by(request: &Request<Body>) -> Result<Self, JsonError> {
        let (asked, verb) = match request.uri().path() {
            OPENAPI_PATH => (Self::Description, "GET"),
            path => match JsonMethod::at(path).ok_or(JsonError::NoMethod)? {
                method if method.is_unary() => (Self::Call(method), "POST"),
                _ => return Err(JsonError::Stream),
            },
        };
        if request.method() == verb { Ok(asked) } else { Err(JsonError::Verb(verb)) }
    }

    /// Answers a request that was admitted.
    pub(super) async fn serve(self, mut routes: Routes, request: Request<Body>, pass: Arc<Pass>) -> Response<Body> {
        let Self::Call(method) = self else { return respond(StatusCode::OK, OPENAPI.clone()) };
        let request = match as_grpc(&method, request, &pass).await {
            Ok(request) => request,
            Err(response) => return *response,
        };
        match answer(&method, call(&mut routes, request, pass).await).await {
            Ok(answer) => respond(StatusCode::OK, answer),
            Err(status) => failed(&status),
        }
    }
}

async fn as_grpc(
    method: &JsonMethod,
    request: Request<Body>,
    pass: &Arc<Pass>,
) -> Result<Request<Body>, Box<Response<Body>>> {
    let (mut head, body) = request.into_parts();
    let refuse = |error: JsonError| {
        match error {
            JsonError::TooLarge => pass.gatekeeper.count("too_large"),
            JsonError::Compressed => pass.gatekeeper.count("compressed"),
            _ => {}
        }
        Box::new(refused(error))
    };
    let header = |name| head.headers.get(name).and_then(|value| value.to_str().ok());
    // No page of another site can send this type without asking first, and nobody is told yes.
    let kind = header(CONTENT_TYPE).and_then(|kind| kind.split(';').next());
    if !kind.is_some_and(|kind| kind.trim().eq_ignore_ascii_case(JSON)) {
        return Err(refuse(JsonError::ContentType));
    }
    if header(CONTENT_ENCODING).is_some_and(|encoding| encoding != "identity") {
        return Err(refuse(JsonError::Compressed));
    }
    if header(CONTENT_LENGTH)
        .and_then(|length| length.parse().ok())
        .is_some_and(|length: usize| length > REQUEST_BYTES_MAX)
    {
        return Err(refuse(JsonError::TooLarge));
    }
    let body = match Limited::new(pass.watch_request(body), REQUEST_BYTES_MAX).collect().await {
        Ok(body) => body.to_bytes(),
        Err(error) if error.is::<LengthLimitError>() => return Err(refuse(JsonError::TooLarge)),
        Err(error) => return Err(Box::new(failed(&Status::from_error(error)))),
    };
    let message = method.request(&body).map_err(|fault| refuse(JsonError::Body(fault)))?;
    let length = u32::try_from(message.len()).map_err(|_| refuse(JsonError::TooLarge))?;
    let frame = [&[0][..], &length.to_be_bytes(), &message].concat();
    head.headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
    head.headers.remove(CONTENT_LENGTH);
    Ok(Request::from_parts(head, Body::new(Full::new(Bytes::from(frame)))))
}

/// The message of a gRPC response as JSON, or its status: that stands in the headers, or behind the message.
async fn answer(method: &JsonMethod, response: Response<Body>) -> Result<Bytes, Status> {
    let (head, body) = response.into_parts();
    let body = body.collect().await?;
    let status = Status::from_header_map(body.trailers().unwrap_or(&head.headers));
    if let Some(status) = status.filter(|status| status.code() != Code::Ok) {
        return Err(status);
    }
    let answer = body.to_bytes().get(FRAME_HEAD_BYTES..).and_then(|message| method.answer(message));
    answer.map(|answer| format!("{answer}\n").into()).ok_or_else(|| Status::internal("cannot decode the response"))
}

/// The answer to a request that is no call. HTTP has closer words for some than gRPC.
pub(super) fn refused(error: JsonError) -> Response<Body> {
    let (status, allow) = match error {
        JsonError::Verb(verb) => (Some(StatusCode::METHOD_NOT_ALLOWED), Some(verb)),
        JsonError::ContentType | JsonError::Compressed => (Some(StatusCode::UNSUPPORTED_MEDIA_TYPE), None),
        JsonError::TooLarge => (Some(StatusCode::PAYLOAD_TOO_LARGE), None),
        JsonError::NoMethod | JsonError::Stream | JsonError::Body(_) => (None, None),
    };
    let mut response = failed(&Failure::Json(error).into());
    *response.status_mut() = status.unwrap_or(response.status());
    response.headers_mut().extend(allow.map(|verb| (ALLOW, HeaderValue::from_static(verb))));
    response
}

/// An error as `google.rpc.Status`.
pub(super) fn failed(status: &Status) -> Response<Body> {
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

/// As `google/rpc/code.proto` maps them.
fn http_status(code: Code) -> StatusCode {
    match code {
        Code::Ok => StatusCode::OK,
        Code::Cancelled => StatusCode::from_u16(499).expect("it has three digits"),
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
    response.body(Body::new(Full::new(body))).expect("the headers are plain text")
}
