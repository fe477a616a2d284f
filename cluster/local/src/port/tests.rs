//! Tests port reservation.

use std::collections::BTreeSet;

use super::*;

#[test]
fn a_port_is_given_out_once() {
    let ports: Vec<ReservedPort> = (0..50).map(|_| ReservedPort::reserve().unwrap()).collect();
    let numbers: BTreeSet<u16> = ports.iter().map(|port| port.number).collect();
    assert_eq!(numbers.len(), ports.len());
}

#[test]
fn a_port_in_use_is_not_given_out() {
    // An ephemeral port, which no other test can have reserved.
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let number = listener.local_addr().unwrap().port();
    assert!(ReservedPort::try_reserve(number).is_none());
}

#[test]
fn a_reserved_port_can_be_listened_to() {
    let port = ReservedPort::reserve().unwrap();
    for _ in 0..2 {
        TcpListener::bind(port.address()).unwrap();
    }
}
