//! The secrets of a join: the cluster's token, and the nonce by which a repeated request is recognised.

use std::path::Path;
use std::{fs, io};

use baton_rpc::peer::join::JoinToken;
use sha2::{Digest, Sha256};

use crate::membership::identity::NONCE_FILE;

/// Another token.
pub fn draw_token() -> JoinToken {
    JoinToken(format!("{}{}", uuid::Uuid::new_v4().simple(), uuid::Uuid::new_v4().simple()))
}

/// What joins are checked against.
pub fn hash(token: &JoinToken) -> String {
    Sha256::digest(token.0.as_bytes()).iter().fold(String::new(), |text, byte| format!("{text}{byte:02x}"))
}

/// What this node made up when it first asked to join. It is on the disk before a seed is asked, so one that a crash left
/// half written was never used, and another one takes its place.
pub fn nonce(folder: &Path) -> io::Result<String> {
    let path = folder.join(NONCE_FILE);
    match fs::read_to_string(&path) {
        Ok(nonce) if is_nonce(&nonce) => return Ok(nonce),
        Ok(_) => {}
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::InvalidData) => {}
        Err(error) => return Err(error),
    }
    let nonce = uuid::Uuid::new_v4().simple().to_string();
    fs::create_dir_all(folder)?;
    let file = fs::File::create(&path)?;
    io::Write::write_all(&mut &file, nonce.as_bytes())?;
    file.sync_all()?;
    fs::File::open(folder)?.sync_all()?;
    Ok(nonce)
}

/// Whether that is a whole nonce: 32 hexadecimal digits. The node that founded the cluster has none, so an empty one must
/// never be taken for a node's.
pub(crate) fn is_nonce(nonce: &str) -> bool {
    nonce.len() == 32 && nonce.bytes().all(|digit| digit.is_ascii_hexdigit())
}

#[cfg(test)]
mod tests;
