//! Converts a reference to a template that is stored at a provider to and from protobuf.

use baton_ports::channel::HostedTemplate;
use baton_wire::pb::v1 as pb;

pub(crate) fn to_pb(HostedTemplate { name, language, parameters }: HostedTemplate) -> pb::HeldTemplate {
    pb::HeldTemplate { name, language, parameters }
}

pub(crate) fn from_pb(pb::HeldTemplate { name, language, parameters }: pb::HeldTemplate) -> HostedTemplate {
    HostedTemplate { name, language, parameters }
}
