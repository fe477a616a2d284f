//! Tests the parsing of listen addresses, and its errors.

use super::*;

#[test]
fn addresses_parse_or_report_the_expected_form() {
    let table = [
        ("127.0.0.1:7400", "127.0.0.1:7400"),
        (" 0.0.0.0:0 ", "0.0.0.0:0"),
        ("localhost:7400", "127.0.0.1:7400"),
        ("LocalHost:7400", "127.0.0.1:7400"),
        ("[::1]:7400", "[::1]:7400"),
        ("::1:7400", "in brackets"),
        ("::1", "in brackets"),
        ("[::1]", "in brackets"),
        ("localhost", "must be a host and a port, such as `127.0.0.1:7400`"),
        ("7400", "must be a host and a port"),
        (":7400", "use `0.0.0.0:7400` for all interfaces, or `127.0.0.1:7400`"),
        ("*:7400", "use `0.0.0.0:7400`"),
        ("http://localhost:7400/", "must be `localhost:7400`"),
        ("localhost:http", "must end in a port"),
        ("localhost:70000", "must end in a port"),
    ];
    for (text, expected) in table {
        let found = listen_address(text).map_or_else(|error| error.to_string(), |address| address.to_string());
        assert!(found.contains(expected), "{text}: {found}");
    }
}
