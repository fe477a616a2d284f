//! Single-use codes, such as a shop's coupons. Each enrolment gets at most one from each pool.

/// What previews and tests show in place of a code.
pub const SAMPLE_CODE: &str = "SAMPLE-CODE";

/// The most codes of all pools together. Every node stores them, so further uploads are refused.
pub const CODES_MAX: u64 = 2_000_000;

/// The longest code, in bytes.
const CODE_BYTES_MAX: usize = 128;

/// Why a recipient could not type a code. The message does not quote the code.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum InvalidCode {
    /// It is empty or too long.
    #[error("expected a code of 1 to {CODE_BYTES_MAX} bytes")]
    Length,
    /// It has a space or a control character.
    #[error("expected one code, without spaces")]
    Space,
}

/// Returns the hash by which a code is recognised in any letter case. It is stored, so it must never change.
pub fn code_hash(code: &str) -> u64 {
    xxhash_rust::xxh3::xxh3_64(code.to_uppercase().as_bytes())
}

/// Returns a code without the spaces around it.
pub fn parse_code(text: &str) -> Result<&str, InvalidCode> {
    let code = text.trim();
    if !(1..=CODE_BYTES_MAX).contains(&code.len()) {
        return Err(InvalidCode::Length);
    }
    if code.contains(|sign: char| sign.is_whitespace() || sign.is_control()) {
        return Err(InvalidCode::Space);
    }
    Ok(code)
}
