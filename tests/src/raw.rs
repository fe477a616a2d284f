//! gRPC by path, for tests that call every method or send what no client would.

use std::future::poll_fn;

use http_body_util::Full;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};
use tonic::codegen::{Bytes, Service};
use tonic_types::StatusExt;

/// A message in which nothing is set.
pub fn empty() -> Body {
    Body::new(Full::new(Bytes::from_static(&[0; 5])))
}

/// Makes one call. Returns `OK` if a response begins, `BROKEN` if the connection fails, and otherwise the [`reason`].
pub async fn call(
    channel: &mut impl Service<Request<Body>, Response = Response<Body>>,
    path: &str,
    headers: &[(&str, &str)],
    body: Body,
) -> String {
    let request = Request::post(path).header("content-type", "application/grpc").header("te", "trailers");
    let request =
        headers.iter().fold(request, |request, (name, value)| request.header(*name, *value)).body(body).unwrap();
    if poll_fn(|cx| channel.poll_ready(cx)).await.is_ok()
        && let Ok(answer) = channel.call(request).await
    {
        return Status::from_header_map(answer.headers()).map_or("OK".to_owned(), |status| reason(&status));
    }
    "BROKEN".to_owned()
}

/// The reason in the details of a status, or its code if it has none.
pub fn reason(status: &Status) -> String {
    status.get_details_error_info().map_or_else(|| format!("{:?}", status.code()), |info| info.reason)
}
