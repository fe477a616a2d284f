//! Encodes the name of a folder in IMAP's modified UTF-7 (RFC 3501 §5.1.3). The crate `utf7-imap` would add a second
//! version of `base64`.

use base64::Engine;
use base64::alphabet::IMAP_MUTF7;
use base64::engine::general_purpose::{GeneralPurpose, NO_PAD};

const BASE64: GeneralPurpose = GeneralPurpose::new(&IMAP_MUTF7, NO_PAD);

pub(super) fn encode(name: &str) -> String {
    let is_printable = |unit: u16| (0x20..=0x7e).contains(&unit);
    let units: Vec<u16> = name.encode_utf16().collect();
    let encode_run = |run: &[u16]| {
        if is_printable(run[0]) {
            return String::from_utf16_lossy(run).replace('&', "&-");
        }
        let bytes: Vec<u8> = run.iter().flat_map(|unit| unit.to_be_bytes()).collect();
        format!("&{}-", BASE64.encode(bytes))
    };
    units.chunk_by(|one, next| is_printable(*one) == is_printable(*next)).map(encode_run).collect()
}
