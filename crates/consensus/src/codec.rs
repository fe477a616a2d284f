//! Encodes openraft's types for the log and the network: one format version byte, then postcard.

use std::io;

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The format that this build writes and reads.
const FORMAT_VERSION: u8 = 1;

/// Encodes a value.
pub(crate) fn encode<T: Serialize>(value: &T) -> Result<Bytes, io::Error> {
    let mut bytes = vec![FORMAT_VERSION];
    postcard::to_extend(value, &mut bytes).map_err(io::Error::other)?;
    Ok(Bytes::from(bytes))
}

/// Decodes what [`encode`] wrote.
pub(crate) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, io::Error> {
    let invalid = |reason: String| io::Error::new(io::ErrorKind::InvalidData, reason);
    match bytes {
        [FORMAT_VERSION, value @ ..] => postcard::from_bytes(value).map_err(|e| invalid(e.to_string())),
        [version, ..] => {
            Err(invalid(format!("unsupported format {version}: this build reads format {FORMAT_VERSION}")))
        }
        [] => Err(invalid("the record is empty".to_owned())),
    }
}
