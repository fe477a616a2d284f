//! Encryption of backups with age (<https://age-encryption.org/v1>).
//!
//! Every file but the manifest is a standard age file. Writing needs only public keys. The manifest stays readable and
//! has the checksums of the encrypted files, so listing, verifying, pruning and reusing files need no identity.

use std::io::{self, Write};
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use age::stream::StreamWriter;
use age::{DecryptError, Decryptor, Encryptor};
use bytes::Bytes;
use futures::stream::{self, LocalBoxStream};
use futures::{AsyncReadExt, StreamExt, TryStreamExt};

use crate::{BackupError, BackupErrorKind, BackupFile, StoreAddress, StoreDirectory};

/// How much is decrypted at a time: one chunk of age.
const CHUNK_BYTES: usize = 64 << 10;

/// The public keys that a backup is encrypted to; none if it is not encrypted.
#[derive(Clone, Default)]
pub struct AgeRecipients {
    /// The keys as strings, sorted as in the manifest.
    pub names: Vec<String>,
    keys: Vec<Arc<dyn age::Recipient + Send + Sync>>,
}

impl AgeRecipients {
    /// What an operator writes instead of a public key to store files unencrypted.
    pub const NONE: &str = "none";

    /// Parses an operator's choice for a location. Files leave the machine unencrypted only with [`Self::NONE`].
    pub fn choose(keys: &[String], location: &StoreAddress) -> Result<Self, BackupError> {
        match (keys, location) {
            ([only], _) if only.trim() == Self::NONE => Ok(Self::default()),
            ([], StoreAddress::Bucket { .. }) => Err(BackupError::usage(
                format!("{location} would get all customers and the cluster's secrets unencrypted"),
                "name a recipient: the public key that `age-keygen` prints, or `none` to store them unencrypted",
            )),
            _ => Self::parse(keys),
        }
    }

    /// Parses public keys. The error does not repeat them, because one may be a secret key that was passed by mistake.
    pub fn parse(keys: &[String]) -> Result<Self, BackupError> {
        let mut names: Vec<String> = keys.iter().map(|name| name.trim().to_owned()).collect();
        names.sort_unstable();
        names.dedup();
        let keys = names.iter().map(|name| public_key(name)).collect::<Option<_>>().ok_or_else(|| {
            let advice = "pass the key that begins with `age1`; `age-keygen -y FILE` prints it for an identity file";
            BackupError::usage("a recipient is not an age public key", advice)
        })?;
        let recipients = Self { names, keys };
        recipients.encryption()?;
        Ok(recipients)
    }

    /// The name of the file with that stem.
    pub fn file_name(&self, stem: &str) -> String {
        if self.keys.is_empty() { format!("{stem}.rows") } else { format!("{stem}.rows.age") }
    }

    /// Begins a file; `None` if the backup is not encrypted.
    pub(crate) fn encryption(&self) -> Result<Option<FileEncryptor>, BackupError> {
        if self.keys.is_empty() {
            return Ok(None);
        }
        let encryptor =
            Encryptor::with_recipients(self.keys.iter().map(|key| &**key as &dyn age::Recipient)).map_err(|_| {
                let advice = "pass either only post-quantum keys (`age1pq1…`) or only classic ones";
                BackupError::usage("these recipients cannot be used together", advice)
            })?;
        let output = SharedBuffer::default();
        let writer = encryptor.wrap_output(output.clone()).map_err(|error| encryption_error(&error))?;
        Ok(Some(FileEncryptor { writer, output }))
    }
}

#[expect(deprecated, reason = "X25519 keys are what `age-keygen` generates by default")]
fn public_key(text: &str) -> Option<Arc<dyn age::Recipient + Send + Sync>> {
    match text.parse::<age::pq::Recipient>() {
        Ok(key) => Some(Arc::new(key)),
        Err(_) => Some(Arc::new(text.parse::<age::x25519::Recipient>().ok()?)),
    }
}

/// One file that is being encrypted.
pub(crate) struct FileEncryptor {
    writer: StreamWriter<SharedBuffer>,
    output: SharedBuffer,
}

impl FileEncryptor {
    /// Takes plaintext, and returns the ciphertext that is complete so far.
    pub(crate) fn push(&mut self, plain: &[u8]) -> Result<Bytes, BackupError> {
        self.writer.write_all(plain).map_err(|error| encryption_error(&error))?;
        Ok(self.output.take())
    }

    /// The rest of the ciphertext.
    pub(crate) fn finish(self) -> Result<Bytes, BackupError> {
        Ok(self.writer.finish().map_err(|error| encryption_error(&error))?.take())
    }
}

/// A buffer that can be drained while age owns the writer.
#[derive(Clone, Default)]
struct SharedBuffer(Arc<Mutex<Vec<u8>>>);

impl SharedBuffer {
    fn take(&self) -> Bytes {
        std::mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner)).into()
    }
}

impl Write for SharedBuffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn encryption_error(error: &io::Error) -> BackupError {
    BackupError::new(BackupErrorKind::Failed, format!("the backup cannot be encrypted: {error}"), "")
}

/// The file with the secret keys that decrypt backups, if the operator has named one.
#[derive(Debug, Clone, Default)]
pub struct IdentityFile(pub Option<std::path::PathBuf>);

impl IdentityFile {
    /// Reads the keys if any of the `samples` is encrypted, and checks that they decrypt each.
    pub async fn open(
        &self,
        location: &StoreDirectory,
        samples: impl IntoIterator<Item = BackupFile>,
    ) -> Result<AgeIdentities, BackupError> {
        let encrypted: Vec<_> = samples.into_iter().filter(|file| file.plain_bytes.is_some()).collect();
        if encrypted.is_empty() {
            return Ok(AgeIdentities::default());
        }
        let Some(path) = &self.0 else {
            let message = format!("{} is encrypted", location.address());
            return Err(BackupError::usage(message, "pass the age identity file with --identity FILE"));
        };
        let identities = AgeIdentities::read(path)?;
        for file in encrypted {
            location.pieces(vec![file], &identities).try_next().await?;
        }
        Ok(identities)
    }
}

/// The secret keys that decrypt a backup; none by default.
#[derive(Default)]
pub struct AgeIdentities(Vec<Box<dyn age::Identity + Send + Sync>>);

impl AgeIdentities {
    /// Reads an identity file.
    pub fn read(path: &Path) -> Result<Self, BackupError> {
        let invalid =
            || BackupError::usage("--identity is not an age identity file", "pass the file that `age-keygen` wrote");
        if path.to_string_lossy().starts_with("AGE-SECRET-KEY-") {
            return Err(invalid());
        }
        let text = baton_text::read_file(path).map_err(|error| BackupError::file(path, &error))?;
        let file = age::IdentityFile::from_buffer(text.as_bytes()).map_err(|_| invalid())?;
        Ok(Self(file.into_identities().map_err(|_| invalid())?))
    }

    /// The plaintext of a file. `damaged` is the error if it is not authentic.
    pub(crate) fn decrypt<'a>(
        &'a self,
        blocks: LocalBoxStream<'a, Result<Bytes, BackupError>>,
        damaged: BackupError,
    ) -> LocalBoxStream<'a, Result<Bytes, BackupError>> {
        let open = async move {
            let decryptor = Decryptor::new_async_buffered(blocks.map_err(io::Error::other).into_async_read()).await?;
            let reader = decryptor.decrypt_async(self.0.iter().map(|identity| &**identity as &dyn age::Identity))?;
            Ok::<_, DecryptError>(stream::try_unfold(reader, async |mut reader| {
                let mut chunk = vec![0; CHUNK_BYTES];
                let count = reader.read(&mut chunk).await?;
                chunk.truncate(count);
                Ok::<_, DecryptError>((count > 0).then(|| (Bytes::from(chunk), reader)))
            }))
        };
        let failure = move |error| match error {
            DecryptError::NoMatchingKeys if self.0.is_empty() => {
                BackupError::usage("the backup is encrypted", "pass the age identity file with --identity FILE")
            }
            DecryptError::NoMatchingKeys => BackupError::usage(
                "the identity does not decrypt this backup",
                "pass the identity of one of the `recipients` in its manifest",
            ),
            DecryptError::Io(error) => error.downcast().unwrap_or_else(|_| damaged.clone()),
            _ => damaged.clone(),
        };
        stream::once(open).try_flatten().map_err(failure).boxed_local()
    }
}
