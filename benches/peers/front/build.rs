//! Generates servers for the services that `baton bench` calls. The message types come from `baton-wire`.

use std::error::Error;

/// The directory of Baton's Protobuf files.
const PROTO_ROOT: &str = "../../../proto";
const PROTO_FILES: [&str; 3] = ["baton/v1/event.proto", "baton/v1/definition.proto", "baton/admin/v1/cluster.proto"];

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo:rerun-if-changed={PROTO_ROOT}");
    let contract = protox::compile(PROTO_FILES, [PROTO_ROOT])?;
    let servers = tonic_prost_build::configure().build_client(false).generate_default_stubs(true);
    servers.extern_path(".baton", "::baton_wire::pb").compile_fds(contract)?;
    Ok(())
}
