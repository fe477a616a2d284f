//! The one call of etcd that is needed: a transaction that puts a key if it is not there.
//!
//! Fields and their numbers are those of `etcdserverpb` in etcd's `rpc.proto`; what stays at its default is left out.

use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::{Channel, Endpoint};
use tonic_prost::ProstCodec;

/// The gRPC path of the transaction method.
const TXN: &str = "/etcdserverpb.KV/Txn";

/// `Compare.target`: the revision at which the key was made, which is 0 while there is none.
const TARGET_CREATE: i32 = 1;

#[derive(Clone, PartialEq, prost::Message)]
struct TxnRequest {
    #[prost(message, repeated, tag = "1")]
    compare: Vec<Compare>,
    #[prost(message, repeated, tag = "2")]
    success: Vec<RequestOp>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Compare {
    #[prost(int32, tag = "2")]
    target: i32,
    #[prost(bytes = "vec", tag = "3")]
    key: Vec<u8>,
    /// Optional so that 0 is encoded too: in etcd's schema the field is part of a `oneof`.
    #[prost(int64, optional, tag = "5")]
    create_revision: Option<i64>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct RequestOp {
    #[prost(message, optional, tag = "2")]
    put: Option<PutRequest>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct PutRequest {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    value: Vec<u8>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct TxnResponse {
    #[prost(bool, tag = "2")]
    succeeded: bool,
}

/// A connection.
#[derive(Debug, Clone)]
pub struct EtcdClient(Grpc<Channel>);

impl EtcdClient {
    /// Connects to a server on this machine.
    pub async fn connect(port: u16) -> anyhow::Result<Self> {
        let endpoint = Endpoint::from_shared(format!("http://127.0.0.1:{port}"))?.tcp_nodelay(true);
        Ok(Self(Grpc::new(endpoint.connect().await?)))
    }

    /// Stores the key unless it exists. Returns whether it was new.
    pub async fn put_new(&self, key: &str, value: &[u8]) -> anyhow::Result<bool> {
        let key = key.as_bytes().to_vec();
        let put = PutRequest { key: key.clone(), value: value.to_vec() };
        let request = TxnRequest {
            compare: vec![Compare { target: TARGET_CREATE, key, create_revision: Some(0) }],
            success: vec![RequestOp { put: Some(put) }],
        };
        let mut connection = self.0.clone();
        connection.ready().await?;
        let codec = ProstCodec::<TxnRequest, TxnResponse>::default();
        let call = connection.unary(tonic::Request::new(request), PathAndQuery::from_static(TXN), codec);
        Ok(call.await?.into_inner().succeeded)
    }
}
