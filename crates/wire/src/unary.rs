//! Unary calls over bytes.
//!
//! tonic's client and server are generic over their messages, and so would be compiled again for each method, in each
//! crate that calls or serves them. Here messages are encoded before, and decoded after, one codec of bytes, with which
//! tonic is compiled once. `build.rs` sends the generated clients and servers this way.

use std::future::Future;

use baton_model::redaction::SignedLinks;
use bytes::{Buf, BufMut, Bytes};
use prost::{DecodeError, Message, Name};
use tonic::body::Body;
use tonic::client::{Grpc, GrpcService};
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::codegen::http::uri::PathAndQuery;
use tonic::codegen::{Body as HttpBody, BoxFuture, StdError};
use tonic::server::UnaryService;
use tonic::{Request, Response, Status};
use tonic_prost::ProstCodec;

use crate::hidden_links::hide_links;

/// Makes a unary call for a generated client. The codec argument only determines the message types.
pub(crate) async fn call<T, Q, A>(
    client: &mut Grpc<T>,
    request: Request<Q>,
    path: PathAndQuery,
    _: ProstCodec<Q, A>,
) -> Result<Response<A>, Status>
where
    T: GrpcService<Body>,
    T::ResponseBody: HttpBody + Send + 'static,
    <T::ResponseBody as HttpBody>::Error: Into<StdError>,
    Q: Message,
    A: Message + Default,
{
    let request = request.map(|message| encoded(&message));
    let (metadata, response, extensions) = client.unary(request, path, BytesCodec).await?.into_parts();
    let response = A::decode(response).map_err(|error| undecodable(&error))?;
    Ok(Response::from_parts(metadata, response, extensions))
}

/// A method of a generated server. Only decoding, the call and encoding are compiled for each method.
pub(crate) struct UnaryHandler {
    response_name: fn() -> String,
    handler: Box<dyn FnMut(Request<Bytes>) -> Result<ResponseFuture, Status> + Send>,
}

type ResponseFuture = BoxFuture<Response<Bytes>, Status>;

impl UnaryHandler {
    pub(crate) fn new<S, Q>(mut service: S) -> Self
    where
        S: UnaryService<Q, Response: Message + Name, Future: Future + Send + 'static> + Send + 'static,
        Q: Message + Name + Default,
    {
        let handler = move |request: Request<Bytes>| -> Result<ResponseFuture, Status> {
            let (metadata, extensions, message) = request.into_parts();
            let response = service.call(Request::from_parts(metadata, extensions, crate::request::decode(message)?));
            Ok(Box::pin(async move {
                let (metadata, message, extensions) = response.await?.into_parts();
                Ok(Response::from_parts(metadata, encoded(&message), extensions))
            }))
        };
        Self { response_name: S::Response::full_name, handler: Box::new(handler) }
    }
}

/// Serves one unary call as a generated server would, with a handler that decodes the request itself.
pub async fn serve_encoded<A: Message + Name + 'static>(
    request: tonic::codegen::http::Request<Body>,
    request_max: usize,
    response_max: usize,
    handle: impl Fn(Request<Bytes>) -> BoxFuture<Response<A>, Status> + Send + 'static,
) -> tonic::codegen::http::Response<Body> {
    let handler = move |request| -> Result<ResponseFuture, Status> {
        let response = handle(request);
        Ok(Box::pin(async move { Ok(response.await?.map(|message| encoded(&message))) }))
    };
    let server = tonic::server::Grpc::new(BytesCodec).max_decoding_message_size(request_max);
    server
        .max_encoding_message_size(response_max)
        .unary(UnaryHandler { response_name: A::full_name, handler: Box::new(handler) }, request)
        .await
}

impl UnaryService<Bytes> for UnaryHandler {
    type Response = Bytes;
    type Future = ResponseFuture;

    fn call(&mut self, request: Request<Bytes>) -> ResponseFuture {
        let links = request.extensions().get::<SignedLinks>().cloned();
        let response_name = self.response_name;
        let started = (self.handler)(request);
        Box::pin(async move {
            let mut response = started?.await?;
            if let Some(links) = links {
                *response.get_mut() = hide_links(&links, &response_name(), response.get_ref().clone())?;
            }
            Ok(response)
        })
    }
}

fn encoded(message: &impl Message) -> Bytes {
    message.encode_to_vec().into()
}

/// Returns the status that tonic's own codec gives for a decoding error.
fn undecodable(error: &DecodeError) -> Status {
    Status::internal(error.to_string())
}

/// A codec that passes encoded messages through unchanged.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct BytesCodec;

impl Codec for BytesCodec {
    type Encode = Bytes;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        *self
    }

    fn decoder(&mut self) -> Self {
        *self
    }
}

impl Encoder for BytesCodec {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, message: Bytes, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.reserve(message.len());
        buffer.put(message);
        Ok(())
    }
}

impl Decoder for BytesCodec {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }
}
