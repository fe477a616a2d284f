//! The copies, custom headers and attachments of an email, to and from protobuf.

use baton_ports::channel::{EmailAttachment, EmailExtras};
use baton_wire::pb::v1 as pb;

/// Converts the extras of an email, if it has any.
pub fn to_pb(extras: EmailExtras) -> Option<pb::EmailExtras> {
    let EmailExtras { cc, bcc, headers, attachments } =
        Some(extras).filter(|extras| *extras != EmailExtras::default())?;
    let file = |EmailAttachment { name, url, provider, .. }| pb::EmailAttachment { name, url, provider };
    Some(pb::EmailExtras {
        cc,
        bcc,
        headers: headers.into_iter().collect(),
        attachments: attachments.into_iter().map(file).collect(),
    })
}

/// Converts the extras for a test message. Copies are dropped, because a test goes to one address only.
pub fn for_test(pb::EmailExtras { headers, attachments, .. }: pb::EmailExtras) -> EmailExtras {
    let file = |pb::EmailAttachment { name, url, provider }| EmailAttachment {
        name,
        url,
        provider,
        ..EmailAttachment::default()
    };
    EmailExtras {
        headers: headers.into_iter().collect(),
        attachments: attachments.into_iter().map(file).collect(),
        ..EmailExtras::default()
    }
}
