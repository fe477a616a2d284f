//! Encryption of backups with age (<https://age-encryption.org/v1>).
//!
//! Every file but the manifest is a standard age file. Writing needs only public keys. The manifest stays readable and has the checksums
//! of the encrypted files, so listing, verifying, pruning and reusing files need no identity.

use std::cell::RefCell;
use std::fs;
use std::io::{self, Write};
use std::path::PathBuf;
use std::rc::Rc;

use age::stream::StreamWriter;
use age::{DecryptError, Decryptor, Encryptor, IdentityFile};
use bytes::Bytes;
use futures::stream::{self, LocalBoxStream};
use futures::{AsyncReadExt, StreamExt, TryStreamExt};

use super::{PartReader, Whole};
use crate::{Exit, Failure};

/// How much is decrypted at a time: one chunk of age.
const CHUNK_BYTES: usize = 64 << 10;

/// The options that encrypt a backup.
#[derive(Debug, clap::Args)]
pub(crate) struct RecipientOptions {
    /// Public key (`age1…`) to encrypt the backup to with age
    ///
    /// Repeat the option for several recipients, each of which can decrypt the backup.
    #[arg(
        long,
        value_name = "PUBLIC_KEY",
        env = "BATON_BACKUP_RECIPIENT",
        value_delimiter = ',',
        hide_env_values = true
    )]
    recipient: Vec<String>,
}

/// The public keys that a backup is encrypted to; none if it is not encrypted.
pub(crate) struct Recipients {
    /// Sorted, as the manifest has them.
    pub(crate) names: Vec<String>,
    keys: Vec<Box<dyn age::Recipient>>,
}

impl RecipientOptions {
    /// Parses the keys. Not done by clap, whose error would print a secret key that was passed by mistake.
    pub(crate) fn parse(&self) -> Result<Recipients, Failure> {
        let mut names: Vec<String> = self.recipient.iter().map(|name| name.trim().to_owned()).collect();
        names.sort_unstable();
        names.dedup();
        let keys = names.iter().map(|name| public_key(name)).collect::<Option<_>>().ok_or_else(|| {
            let advice = "pass the key that begins with `age1`; `age-keygen -y FILE` prints it for an identity file";
            Failure::usage("--recipient is not an age public key", advice)
        })?;
        let recipients = Recipients { names, keys };
        recipients.encryption()?;
        Ok(recipients)
    }
}

#[expect(deprecated, reason = "X25519 keys are what `age-keygen` generates by default")]
fn public_key(text: &str) -> Option<Box<dyn age::Recipient>> {
    match text.parse::<age::pq::Recipient>() {
        Ok(key) => Some(Box::new(key)),
        Err(_) => Some(Box::new(text.parse::<age::x25519::Recipient>().ok()?)),
    }
}

impl Recipients {
    /// The name of the file with that stem.
    pub(crate) fn file_name(&self, stem: &str) -> String {
        if self.keys.is_empty() { format!("{stem}.rows") } else { format!("{stem}.rows.age") }
    }

    /// Begins a file; `None` if the backup is not encrypted.
    pub(crate) fn encryption(&self) -> Result<Option<Encryption>, Failure> {
        if self.keys.is_empty() {
            return Ok(None);
        }
        let encryptor = Encryptor::with_recipients(self.keys.iter().map(AsRef::as_ref)).map_err(|_| {
            let advice = "pass either only post-quantum keys (`age1pq1…`) or only classic ones";
            Failure::usage("these recipients cannot be used together", advice)
        })?;
        let output = Output::default();
        let writer = encryptor.wrap_output(output.clone()).map_err(|error| not_encrypted(&error))?;
        Ok(Some(Encryption { writer, output }))
    }
}

/// One file that is being encrypted.
pub(crate) struct Encryption {
    writer: StreamWriter<Output>,
    output: Output,
}

impl Encryption {
    /// Takes plaintext, and returns the ciphertext that is complete so far.
    pub(super) fn push(&mut self, plain: &[u8]) -> Result<Bytes, Failure> {
        self.writer.write_all(plain).map_err(|error| not_encrypted(&error))?;
        Ok(self.output.0.take().into())
    }

    /// The rest of the ciphertext.
    pub(super) fn finish(self) -> Result<Bytes, Failure> {
        Ok(self.writer.finish().map_err(|error| not_encrypted(&error))?.0.take().into())
    }
}

/// A buffer that can be drained while age owns the writer.
#[derive(Clone, Default)]
struct Output(Rc<RefCell<Vec<u8>>>);

impl Write for Output {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.borrow_mut().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn not_encrypted(error: &io::Error) -> Failure {
    Failure::new(Exit::Failed, format!("the backup cannot be encrypted: {error}"), "")
}

/// The option that decrypts a backup.
#[derive(Debug, clap::Args)]
pub(crate) struct IdentityOption {
    /// The age identity file (from `age-keygen`) that decrypts an encrypted backup
    #[arg(long, value_name = "FILE", env = "BATON_BACKUP_IDENTITY", hide_env_values = true)]
    identity: Option<PathBuf>,
}

/// The secret keys that decrypt a backup.
pub(crate) struct Identities(Vec<Box<dyn age::Identity + Send + Sync>>);

impl IdentityOption {
    pub(crate) fn is_given(&self) -> bool {
        self.identity.is_some()
    }

    /// The identities, after checking that they decrypt the backup; `None` if it is not encrypted.
    pub(crate) async fn open(&self, Whole { place, manifest }: &Whole) -> Result<Option<Identities>, Failure> {
        if manifest.recipients.is_empty() {
            return Ok(None);
        }
        let Some(path) = &self.identity else {
            let message = format!("{} is encrypted", place.address());
            return Err(Failure::usage(message, "pass the age identity file with --identity FILE"));
        };
        let invalid =
            || Failure::usage("--identity is not an age identity file", "pass the file that `age-keygen` wrote");
        if path.to_string_lossy().starts_with("AGE-SECRET-KEY-") {
            return Err(invalid());
        }
        let text = fs::read(path).map_err(|error| Failure::file(path, &error))?;
        let file = IdentityFile::from_buffer(&text[..]).map_err(|_| invalid())?;
        let identities = Identities(file.into_identities().map_err(|_| invalid())?);
        // All files have the same recipients.
        if let Some(part) = manifest.files().min_by_key(|part| part.bytes) {
            PartReader::new(place, part, Some(&identities)).next_piece().await?;
        }
        Ok(Some(identities))
    }
}

impl Identities {
    /// The plaintext of a file. `damaged` is the error if it is not authentic.
    pub(super) fn decrypt<'a>(
        &'a self,
        blocks: LocalBoxStream<'a, Result<Bytes, Failure>>,
        damaged: Failure,
    ) -> LocalBoxStream<'a, Result<Bytes, Failure>> {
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
            DecryptError::NoMatchingKeys => Failure::usage(
                "the identity does not decrypt this backup",
                "pass the identity of one of the `recipients` in its manifest.json",
            ),
            DecryptError::Io(error) => error.downcast().unwrap_or_else(|_| damaged.clone()),
            _ => damaged.clone(),
        };
        stream::once(open).try_flatten().map_err(failure).boxed_local()
    }
}
