//! A certificate authority (CA) for operators who have none. It uses rcgen, and ECDSA with P-256.

use std::time::SystemTime;

use jiff::{SignedDuration, Timestamp};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};
use rustls::pki_types::ServerName;

use baton_model::time::saturating_add;

/// Certificates are valid from this offset before their creation, to allow for clocks that are behind.
const BACKDATED: SignedDuration = SignedDuration::from_hours(-1);

/// Signs certificates of nodes.
pub struct CertificateAuthority(KeyPair);

/// A certificate and its private key, as PEM.
pub struct IssuedCertificate {
    /// The public certificate.
    pub certificate: String,
    /// The private key, which must stay secret.
    pub key: String,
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
}

impl CertificateAuthority {
    /// Generates the key and the self-signed certificate of a new CA.
    pub fn create(now: Timestamp, lifetime: SignedDuration) -> Result<IssuedCertificate, IssueError> {
        let authority = Self(KeyPair::generate()?);
        let certificate = with_validity(authority.params(), now, lifetime).self_signed(&authority.0)?.pem();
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
        if let Some(wrong) = hosts.iter().find(|host| ServerName::try_from(host.trim_start_matches("*.")).is_err()) {
            return Err(IssueError::Host(wrong.clone()));
        }
        let mut params = with_validity(CertificateParams::new(hosts)?, now, lifetime);
        params.distinguished_name = distinguished_name("Baton node");
        params.is_ca = IsCa::ExplicitNoCa;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        params.use_authority_key_identifier_extension = true;
        let key = KeyPair::generate()?;
        let certificate = params.signed_by(&key, &Issuer::new(self.params(), &self.0))?.pem();
        Ok(IssuedCertificate { certificate, key: key.serialize_pem() })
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

fn with_validity(mut params: CertificateParams, now: Timestamp, lifetime: SignedDuration) -> CertificateParams {
    let after =
        |duration| SystemTime::try_from(saturating_add(now, duration)).expect("Unix can represent every timestamp");
    params.not_before = after(BACKDATED).into();
    params.not_after = after(lifetime).into();
    params
}
