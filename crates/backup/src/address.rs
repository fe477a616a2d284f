//! The address of a backup location, as users write it.

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

use jiff::Timestamp;
use object_store::path::Path;

use crate::{archive, series};

/// A local directory, or a path in an S3 bucket.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StoreAddress {
    /// A directory.
    Directory(PathBuf),
    /// A path in a bucket.
    Bucket {
        /// Its name.
        bucket: String,
        /// The prefix of the objects.
        path: Path,
    },
}

/// Why a string is not a valid address.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum StoreAddressError {
    /// The string is empty.
    #[error("expected a directory or s3://bucket/path")]
    Empty,
    /// It is another kind of URL.
    #[error(
        "unsupported URL scheme: expected s3://bucket/path; for a server other than Amazon S3, set the S3 endpoint separately"
    )]
    Scheme,
    /// It names no bucket.
    #[error("the bucket is missing: expected s3://bucket/path")]
    NoBucket,
    /// Its path is invalid.
    #[error("invalid path in the bucket: {0}")]
    Path(String),
}

impl StoreAddress {
    /// Makes the address independent of the working directory.
    #[must_use]
    pub fn absolute(self) -> Self {
        match self {
            Self::Directory(directory) => Self::Directory(std::path::absolute(&directory).unwrap_or(directory)),
            bucket @ Self::Bucket { .. } => bucket,
        }
    }

    /// The location that contains this backup or archive. Any other address is taken to be a location itself.
    pub(crate) fn location(self) -> Self {
        if self.time_in_name().is_none() && archive::name_in(&self.to_string()).is_none() {
            return self;
        }
        match self.absolute() {
            Self::Directory(directory) => Self::Directory(directory.parent().unwrap_or(&directory).to_owned()),
            Self::Bucket { bucket, path } => {
                Self::Bucket { bucket, path: path.parts().take(path.parts().count().saturating_sub(1)).collect() }
            }
        }
    }

    /// The time after which a backup in a series is named.
    pub(crate) fn time_in_name(&self) -> Option<Timestamp> {
        series::parse_name(self.to_string().trim_end_matches('/').rsplit('/').next()?)
    }

    /// The path of a local file, if the address is not that of a directory or a bucket.
    pub(crate) fn as_file(&self) -> Option<&std::path::Path> {
        match self {
            Self::Directory(file) if !file.is_dir() => Some(file),
            _ => None,
        }
    }
}

impl FromStr for StoreAddress {
    type Err = StoreAddressError;

    fn from_str(text: &str) -> Result<Self, StoreAddressError> {
        let Some(rest) = text.strip_prefix("s3://") else {
            return match text {
                "" => Err(StoreAddressError::Empty),
                _ if text.contains("://") => Err(StoreAddressError::Scheme),
                _ => Ok(Self::Directory(text.into())),
            };
        };
        let (bucket, path) = rest.split_once('/').unwrap_or((rest, ""));
        if bucket.is_empty() {
            return Err(StoreAddressError::NoBucket);
        }
        let path = Path::parse(path).map_err(|error| StoreAddressError::Path(error.to_string()))?;
        Ok(Self::Bucket { bucket: bucket.to_owned(), path })
    }
}

impl fmt::Display for StoreAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Directory(directory) => directory.display().fmt(f),
            Self::Bucket { bucket, path } if path.is_root() => write!(f, "s3://{bucket}"),
            Self::Bucket { bucket, path } => write!(f, "s3://{bucket}/{path}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directories_and_buckets_are_parsed() {
        let check = |text: &str, expected: Result<&str, &str>| {
            let read =
                text.parse::<StoreAddress>().map(|address| address.to_string()).map_err(|error| error.to_string());
            match expected {
                Ok(shown) => assert_eq!(read.as_deref(), Ok(shown), "{text}"),
                Err(start) => assert!(read.as_ref().is_err_and(|error| error.starts_with(start)), "{text}: {read:?}"),
            }
        };
        check("/backups/monday", Ok("/backups/monday"));
        check("monday", Ok("monday"));
        check("s3://shop", Ok("s3://shop"));
        check("s3://shop/baton/", Ok("s3://shop/baton"));
        check("s3://shop/baton/a b", Ok("s3://shop/baton/a b"));
        check("", Err("expected a directory"));
        check("s3://", Err("the bucket is missing"));
        check("s3:///baton", Err("the bucket is missing"));
        check("https://minio:9000/shop", Err("unsupported URL scheme"));
        check("s3://shop/a//b", Err("invalid path in the bucket"));
        check("s3://shop/../other", Err("invalid path in the bucket"));
    }
}
