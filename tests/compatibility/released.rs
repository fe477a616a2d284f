//! The API keeps every released method, field and permission. The crates that own commands, configuration keys and
//! metrics check the other files in `released/`.

use baton_model::access::{AccessRequirement, Role};
use baton_testkit::released::assert_still_offered;
use baton_wire::methods::METHODS;
use prost_reflect::{DescriptorPool, FieldDescriptor};

#[test]
fn no_released_method_or_field_has_gone() {
    let pool = DescriptorPool::decode(baton_wire::pb::FILE_DESCRIPTOR_SET).unwrap();
    let mut offered = Vec::new();
    for service in pool.services() {
        offered.extend(service.methods().map(|method| {
            let stream = |is_stream| if is_stream { "stream " } else { "" };
            let request = format!("{}{}", stream(method.is_client_streaming()), method.input().full_name());
            let response = format!("{}{}", stream(method.is_server_streaming()), method.output().full_name());
            format!("{}({request}) returns ({response})", method.full_name())
        }));
    }
    for message in pool.all_messages() {
        offered.extend(message.fields().map(|field| describe(&field)));
    }
    for enumeration in pool.all_enums() {
        let name = enumeration.full_name();
        offered.extend(enumeration.values().map(|value| format!("{name}.{} = {}", value.name(), value.number())));
    }
    assert_still_offered("proto.txt", offered.into_iter().filter(|line| line.starts_with("baton.")));
}

fn describe(field: &FieldDescriptor) -> String {
    let label = match field.containing_oneof() {
        _ if field.is_list() => "repeated ".to_owned(),
        _ if field.field_descriptor_proto().proto3_optional() => "optional ".to_owned(),
        Some(oneof) => format!("oneof {} ", oneof.name()),
        None => String::new(),
    };
    format!("{} = {}: {label}{:?}", field.full_name(), field.number(), field.kind())
}

/// `tests/api/roles.rs` shows that a node enforces this table.
#[test]
fn no_released_permission_has_gone() {
    let offered = METHODS.iter().flat_map(|method| {
        allowed_callers(method.requirement).into_iter().map(|caller| format!("{} {caller}", method.path))
    });
    assert_still_offered("roles.txt", offered);
}

fn allowed_callers(requirement: AccessRequirement) -> Vec<&'static str> {
    let mut callers = match requirement {
        AccessRequirement::Nothing => vec!["no-key", "browser-key", "metrics-key"],
        AccessRequirement::AnyKey => vec!["metrics-key"],
        AccessRequirement::WriteKey => vec!["browser-key"],
        _ => Vec::new(),
    };
    let needed = requirement.roles();
    let is_allowed = |role: &Role| needed.is_empty() || needed.iter().any(|needed| role.includes(*needed));
    callers.extend(Role::ALL.into_iter().filter(is_allowed).map(Role::as_str));
    callers
}
