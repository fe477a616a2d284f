//! Converts a reference to a template that is stored at a provider to and from protobuf.

use baton_ports::channel::HostedTemplate;
use baton_wire::pb::v1 as pb;

/// Converts a provider's template to protobuf.
pub fn to_pb(HostedTemplate { name, language, parameters, image, links }: HostedTemplate) -> pb::HeldTemplate {
    let links = links.into_iter().collect();
    pb::HeldTemplate { name, language, parameters, image: image.unwrap_or_default(), links }
}

/// Converts a provider's template from protobuf.
pub fn from_pb(pb::HeldTemplate { name, language, parameters, image, links }: pb::HeldTemplate) -> HostedTemplate {
    let image = Some(image).filter(|url| !url.is_empty());
    HostedTemplate { name, language, parameters, image, links: links.into_iter().collect() }
}
