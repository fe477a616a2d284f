//! The secrets of a join: the cluster's token, and the nonce by which a repeated request is recognised.

use std::path::Path;
use std::{fs, io};

use baton_model::access::CompleteJoinToken;
use baton_model::ids::ClusterId;
use baton_net::IssuedCertificate;
use baton_rpc::peer::join::JoinToken;
use jiff::Timestamp;
use sha2::{Digest, Sha256};

use crate::membership::identity::NONCE_FILE;

/// Precedes the Unix time at which a token expires. The stored hash covers that time.
const EXPIRY_MARK: &str = ".until-";

/// Generates a random join token.
pub fn generate_token() -> JoinToken {
    JoinToken(format!("{}{}", uuid::Uuid::new_v4().simple(), uuid::Uuid::new_v4().simple()))
}

/// Generates a random join token that expires.
pub fn generate_token_until(end: Timestamp) -> JoinToken {
    JoinToken(format!("{}{EXPIRY_MARK}{}", generate_token().0, end.as_second()))
}

/// Returns when a token has expired, if it has.
pub fn expired_at(token: &JoinToken, now: Timestamp) -> Option<Timestamp> {
    let (_, second) = token.0.rsplit_once(EXPIRY_MARK)?;
    Timestamp::from_second(second.parse().ok()?).ok().filter(|end| *end <= now)
}

/// Returns the token as operators get it. With managed certificates, it has all that a node needs to join.
pub fn shown_token(secret: String, cluster: ClusterId, ca: Option<&IssuedCertificate>, seeds: &[String]) -> String {
    match ca {
        Some(ca) => {
            CompleteJoinToken { cluster, secret, ca: ca.certificate.clone(), seeds: seeds.to_vec() }.to_string()
        }
        None => secret,
    }
}

/// Returns the hash of a token, against which join requests are checked.
pub fn hash(token: &JoinToken) -> String {
    hex::encode(Sha256::digest(token.0.as_bytes()))
}

/// Returns this node's nonce, creating it on first use. It is durable before any request is sent, so a nonce that a
/// crash left half written was never used and can be replaced.
pub fn load_or_create_nonce(directory: &Path) -> io::Result<String> {
    let path = directory.join(NONCE_FILE);
    match fs::read_to_string(&path) {
        Ok(nonce) if is_nonce(&nonce) => return Ok(nonce),
        Ok(_) => {}
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::InvalidData) => {}
        Err(error) => return Err(error),
    }
    let nonce = uuid::Uuid::new_v4().simple().to_string();
    fs::create_dir_all(directory)?;
    let file = fs::File::create(&path)?;
    io::Write::write_all(&mut &file, nonce.as_bytes())?;
    file.sync_all()?;
    fs::File::open(directory)?.sync_all()?;
    Ok(nonce)
}

/// Returns whether a string is a complete nonce of 32 hexadecimal digits. An empty one must be rejected, because it
/// would match the node that initialised the cluster, which has none.
pub(crate) fn is_nonce(nonce: &str) -> bool {
    nonce.len() == 32 && nonce.bytes().all(|digit| digit.is_ascii_hexdigit())
}

#[cfg(test)]
mod tests;
