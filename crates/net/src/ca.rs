//! A certificate authority (CA), for a cluster or for `baton cert`. It uses rcgen, and ECDSA with P-256.

use std::fmt;
use std::ops::Range;
use std::time::SystemTime;

use jiff::{SignedDuration, Timestamp};
use p256::pkcs8::EncodePrivateKey;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};
use ring::hmac;
use ring::rand::{SystemRandom, generate};
use rustls::pki_types::ServerName;
use serde::{Deserialize, Serialize};

use baton_model::time::saturating_add;

use crate::pem::TlsError;

/// Certificates are valid from this offset before their creation, to allow for clocks that are behind.
const BACKDATED: SignedDuration = SignedDuration::from_hours(-1);

/// The validity of a cluster's own CAs: from 2020 to 2120, so that no node's clock decides it.
const CLUSTER_VALIDITY: Range<Timestamp> = Timestamp::constant(1_577_836_800, 0)..Timestamp::constant(4_733_510_400, 0);

/// Signs certificates of nodes.
pub struct CertificateAuthority(KeyPair);

/// A certificate and its private key, as PEM. `Debug` hides both.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct IssuedCertificate {
    /// The public certificate.
    pub certificate: String,
    /// The private key, which must stay secret.
    pub key: String,
}

impl fmt::Debug for IssuedCertificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("IssuedCertificate").finish_non_exhaustive()
    }
}

/// Why a certificate cannot be issued.
#[derive(Debug, thiserror::Error)]
pub enum IssueError {
    /// The host is not a valid name for a certificate.
    #[error("invalid host `{0}`: expected a DNS name or an IP address, without a port")]
    Host(String),
    /// A key cannot be made or read.
    #[error(transparent)]
    Key(#[from] rcgen::Error),
    /// The certificate and the key of the CA do not work together.
    #[error(transparent)]
    Unusable(#[from] TlsError),
}

impl CertificateAuthority {
    /// Generates the key and the self-signed certificate of a new CA.
    pub fn create(now: Timestamp, lifetime: SignedDuration) -> Result<IssuedCertificate, IssueError> {
        Self::create_for(backdated(now, lifetime))
    }

    /// Generates the CA with which the nodes of a new cluster issue their own certificates.
    pub fn create_for_cluster() -> Result<IssuedCertificate, IssueError> {
        Self::create_for(CLUSTER_VALIDITY)
    }

    fn create_for(validity: Range<Timestamp>) -> Result<IssuedCertificate, IssueError> {
        let authority = Self(KeyPair::generate()?);
        let certificate = with_validity(authority.params(), validity).self_signed(&authority.0)?.pem();
        Ok(IssuedCertificate { certificate, key: authority.0.serialize_pem() })
    }

    /// Loads a CA from the key that [`Self::create`] generated.
    pub fn from_key(key: &str) -> Result<Self, IssueError> {
        Ok(Self(KeyPair::from_pem(key)?))
    }

    /// Issues a node's certificate, valid for serving as these hosts and for calling other nodes.
    pub fn issue(
        &self,
        hosts: &[String],
        now: Timestamp,
        lifetime: SignedDuration,
    ) -> Result<IssuedCertificate, IssueError> {
        self.issue_for(hosts, backdated(now, lifetime))
    }

    pub(crate) fn issue_for(
        &self,
        hosts: &[String],
        validity: Range<Timestamp>,
    ) -> Result<IssuedCertificate, IssueError> {
        if let Some(wrong) = hosts.iter().find(|host| ServerName::try_from(host.trim_start_matches("*.")).is_err()) {
            return Err(IssueError::Host(wrong.clone()));
        }
        let mut params = with_validity(CertificateParams::new(hosts)?, validity);
        params.distinguished_name = distinguished_name("Baton node");
        params.is_ca = IsCa::ExplicitNoCa;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        params.use_authority_key_identifier_extension = true;
        let key = KeyPair::generate()?;
        let certificate = params.signed_by(&key, &Issuer::new(self.params(), &self.0))?.pem();
        Ok(IssuedCertificate { certificate, key: key.serialize_pem() })
    }

    /// Derives a CA from a secret, so that whoever has the same secret gets the same CA.
    pub(crate) fn from_secret(secret: &[u8]) -> Result<Self, IssueError> {
        let secret = hmac::Key::new(hmac::HMAC_SHA256, secret);
        // One hash in 2^32 is not a key of the curve.
        let mut hashes = (0..=u8::MAX).map(|attempt| hmac::sign(&secret, format!("root CA {attempt}").as_bytes()));
        let key = hashes.find_map(|hash| p256::SecretKey::from_slice(hash.as_ref()).ok()?.to_pkcs8_der().ok());
        Ok(Self(KeyPair::try_from(key.ok_or(rcgen::Error::CouldNotParseKeyPair)?.as_bytes())?))
    }

    /// Returns this CA's certificate as the root above other CAs.
    pub(crate) fn root_certificate(&self) -> Result<String, IssueError> {
        let mut params = self.unique_params();
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(1));
        Ok(params.self_signed(&self.0)?.pem())
    }

    /// Returns a certificate with which `root` vouches for this CA.
    pub(crate) fn certificate_under(&self, root: &Self) -> Result<String, IssueError> {
        let mut params = self.unique_params();
        params.use_authority_key_identifier_extension = true;
        Ok(params.signed_by(&self.0, &Issuer::new(root.params(), &root.0))?.pem())
    }

    /// Each node makes such certificates itself, and Firefox refuses two that share an issuer and a serial number.
    fn unique_params(&self) -> CertificateParams {
        let random = generate(&SystemRandom::new()).expect("the operating system should provide random bytes");
        let mut params = with_validity(self.params(), CLUSTER_VALIDITY);
        params.serial_number = Some(u64::from_be_bytes(random.expose()).into());
        params
    }

    /// Returns the CA's parameters. Its name is derived from its key, so that the old and the new CA have different
    /// names during a rotation.
    fn params(&self) -> CertificateParams {
        let mut params = CertificateParams::default();
        let id = params.key_identifier(&self.0).into_iter().take(4).fold(0, |id, byte| id << 8 | u32::from(byte));
        params.distinguished_name = distinguished_name(&format!("Baton authority {id:08x}"));
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        params
    }
}

fn distinguished_name(name: &str) -> DistinguishedName {
    let mut named = DistinguishedName::new();
    named.push(DnType::CommonName, name);
    named
}

fn backdated(now: Timestamp, lifetime: SignedDuration) -> Range<Timestamp> {
    saturating_add(now, BACKDATED)..saturating_add(now, lifetime)
}

fn with_validity(mut params: CertificateParams, validity: Range<Timestamp>) -> CertificateParams {
    let time = |at| SystemTime::try_from(at).expect("Unix can represent every timestamp");
    params.not_before = time(validity.start).into();
    params.not_after = time(validity.end).into();
    params
}
