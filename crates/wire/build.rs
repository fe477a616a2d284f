//! Compiles `proto/` to Rust, without `protoc`, and keeps the file descriptors for server reflection.
//!
//! Unary calls are sent through `src/unary.rs`, and servers decode the requests of streams with `src/request.rs`.
//! tonic's generator has no setting for either.

use std::error::Error;
use std::path::Path;
use std::{env, fs};

use cc as _;
use indexmap as _;
use protox::prost_reflect::prost::Message as _;

/// The directory of the API's `.proto` files.
const PROTO_ROOT: &str = "../../proto";

/// Every `.proto` file, relative to `PROTO_ROOT`.
const PROTO_FILES: [&str; 28] = [
    "baton/v1/event.proto",
    "baton/v1/fan_out.proto",
    "baton/v1/decision.proto",
    "baton/v1/definition.proto",
    "baton/v1/message.proto",
    "baton/v1/approval.proto",
    "baton/v1/conversation.proto",
    "baton/v1/customer.proto",
    "baton/v1/stats.proto",
    "baton/v1/journey.proto",
    "baton/v1/insight.proto",
    "baton/v1/model.proto",
    "baton/v1/proposal.proto",
    "baton/v1/draft.proto",
    "baton/v1/broadcast.proto",
    "baton/v1/sync.proto",
    "baton/v1/source.proto",
    "baton/v1/catalog.proto",
    "baton/v1/code.proto",
    "baton/v1/inbox.proto",
    "baton/v1/suppression.proto",
    "baton/v1/contact.proto",
    "baton/v1/image.proto",
    "baton/v1/feed.proto",
    "baton/admin/v1/access.proto",
    "baton/admin/v1/backup.proto",
    "baton/admin/v1/cluster.proto",
    "baton/peer/v1/peer.proto",
];

/// The protobuf packages. Each becomes one generated file.
const PACKAGES: [&str; 3] = ["baton.v1", "baton.admin.v1", "baton.peer.v1"];

/// Fragments of tonic's generated code for unary methods, which this script replaces.
const CALL: &str = "self.inner.unary(req, path, codec)";
const SERVE: &str = "grpc.unary(method, req)";
const CODEC: &str = "let codec = tonic_prost::ProstCodec::default();";

/// The generated line that follows the codec in a server, and the replacement codec for streams.
const SERVER: &str = "let mut grpc = tonic::server::Grpc::new(codec)";
const REQUEST_CODEC: &str = "let codec = crate::request::RequestCodec::default();";

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo:rerun-if-changed={PROTO_ROOT}");
    let mut compiler = protox::Compiler::new([PROTO_ROOT])?;
    compiler.include_source_info(true).include_imports(true).open_files(PROTO_FILES)?;
    let out = env::var("OUT_DIR")?;
    fs::write(Path::new(&out).join("descriptors.bin"), descriptors(&compiler))?;
    // `json` finds a message's descriptor by its type name.
    let mut messages = tonic_prost_build::Config::new();
    messages.enable_type_names();
    // Use `Bytes`, so that log entries and chunks are passed on without copying.
    messages.bytes([".baton.peer.v1", ".baton.admin.v1"]);
    // Messages with secrets have redacting `Debug` implementations in `pb/secret.rs`.
    messages.skip_debug([
        ".baton.peer.v1.JoinRequest",
        ".baton.peer.v1.JoinResponse",
        ".baton.admin.v1.InitResponse",
        ".baton.admin.v1.JoinToken",
        ".baton.admin.v1.LoginLink",
        ".baton.admin.v1.IssuedKey",
        ".baton.v1.InboxKey",
        ".baton.v1.ListInboxRequest",
        ".baton.v1.UpdateInboxRequest",
    ]);
    tonic_prost_build::configure().compile_fds_with_config(compiler.file_descriptor_set(), messages)?;
    for package in PACKAGES {
        let path = Path::new(&out).join(format!("{package}.rs"));
        fs::write(&path, use_bytes_codec(&fs::read_to_string(&path)?)?)?;
    }
    Ok(())
}

/// The encoded descriptors with their comments. Every command decodes them, and source positions without a comment
/// would take most of that time.
fn descriptors(compiler: &protox::Compiler) -> Vec<u8> {
    let mut descriptors = compiler.file_descriptor_set();
    for source in descriptors.file.iter_mut().filter_map(|file| file.source_code_info.as_mut()) {
        source.location.retain(|location| {
            location.leading_comments.is_some()
                || location.trailing_comments.is_some()
                || !location.leading_detached_comments.is_empty()
        });
    }
    descriptors.encode_to_vec()
}

/// Rewrites generated clients and servers so that unary calls use the shared bytes codec.
fn use_bytes_codec(generated: &str) -> Result<String, String> {
    let calls = generated.matches(CALL).count();
    let served = generated.matches(SERVE).count();
    if calls == 0 || calls != served {
        return Err(format!("tonic generates something else than `{CALL}` and `{SERVE}`"));
    }
    let mut rest = &*generated.replace(CALL, "crate::unary::call(&mut self.inner, req, path, codec)");
    let mut code = String::with_capacity(rest.len());
    while let Some((method, later)) = rest.split_once(SERVE) {
        // The last codec before a method's `SERVE` call belongs to that method.
        let (before, after) = method.rsplit_once(CODEC).ok_or_else(|| format!("tonic does not generate `{CODEC}`"))?;
        let served = "grpc.unary(crate::unary::UnaryHandler::new(method), req)";
        code.extend([before, "let codec = crate::unary::BytesCodec;", after, served]);
        rest = later;
    }
    code.push_str(rest);
    bounded_streams(&code)
}

/// Rewrites generated servers so that streams enforce the request limits.
fn bounded_streams(generated: &str) -> Result<String, String> {
    let mut pieces = generated.split(CODEC);
    let mut code = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let is_server = piece.trim_start().starts_with(SERVER);
        code.extend([if is_server { REQUEST_CODEC } else { CODEC }, piece]);
    }
    if code.matches(REQUEST_CODEC).count() != code.matches("streaming(method, req)").count() {
        return Err(format!("tonic does not generate `{SERVER}` after the codec of each stream"));
    }
    Ok(code)
}
