//! Single-use codes, such as a shop's coupons. Each enrolment gets at most one from each pool.

/// What previews and tests show in place of a code.
pub const SAMPLE_CODE: &str = "SAMPLE-CODE";

/// The most codes of all pools together. Every node stores them, so further uploads are refused.
pub const CODES_MAX: u64 = 2_000_000;

/// The longest code, in bytes.
const CODE_BYTES_MAX: usize = 128;

/// Returns a code without the spaces around it.
///
/// # Errors
///
/// If a recipient could not type it. The message does not quote the code.
pub fn parse_code(text: &str) -> Result<&str, String> {
    let code = text.trim();
    if !(1..=CODE_BYTES_MAX).contains(&code.len()) {
        return Err(format!("expected a code of 1 to {CODE_BYTES_MAX} bytes"));
    }
    if code.contains(|sign: char| sign.is_whitespace() || sign.is_control()) {
        return Err("expected one code, without spaces".to_owned());
    }
    Ok(code)
}
