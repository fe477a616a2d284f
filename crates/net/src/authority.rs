//! A certificate authority for those who have none (rcgen): ECDSA with P-256.

use std::time::SystemTime;

use jiff::{SignedDuration, Timestamp};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};
use rustls::pki_types::ServerName;

use baton_model::time::saturating_add;

/// Certificates begin so long before they are made, for clocks that are behind.
const BACKDATED: SignedDuration = SignedDuration::from_hours(-1);

/// Signs certificates of nodes.
pub struct Authority(KeyPair);

/// A certificate and its private key, as PEM.
pub struct Issued {
    /// For everybody.
    pub certificate: String,
    /// For its bearer alone.
    pub key: String,
}

/// Why there is no certificate.
#[derive(Debug, thiserror::Error)]
pub enum IssueError {
    /// A certificate cannot name that.
    #[error("invalid host `{0}`: expected a DNS name or an IP address, without a port")]
    Host(String),
    /// A key cannot be made or read.
    #[error(transparent)]
    Key(#[from] rcgen::Error),
}

impl Authority {
    /// Makes one.
    pub fn create(now: Timestamp, lifetime: SignedDuration) -> Result<Issued, IssueError> {
        let authority = Self(KeyPair::generate()?);
        let certificate = lasting(authority.params(), now, lifetime).self_signed(&authority.0)?.pem();
        Ok(Issued { certificate, key: authority.0.serialize_pem() })
    }

    /// One that [`Authority::create`] has made, from its key.
    pub fn of(key: &str) -> Result<Self, IssueError> {
        Ok(Self(KeyPair::from_pem(key)?))
    }

    /// The certificate of a node that is reached as these hosts, and calls other nodes.
    pub fn issue(&self, hosts: &[String], now: Timestamp, lifetime: SignedDuration) -> Result<Issued, IssueError> {
        if let Some(wrong) = hosts.iter().find(|host| ServerName::try_from(host.trim_start_matches("*.")).is_err()) {
            return Err(IssueError::Host(wrong.clone()));
        }
        let mut params = lasting(CertificateParams::new(hosts)?, now, lifetime);
        params.distinguished_name = named("Baton node");
        params.is_ca = IsCa::ExplicitNoCa;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        params.use_authority_key_identifier_extension = true;
        let key = KeyPair::generate()?;
        let certificate = params.signed_by(&key, &Issuer::new(self.params(), &self.0))?.pem();
        Ok(Issued { certificate, key: key.serialize_pem() })
    }

    /// Its name follows from its key, so that two authorities differ by name while one replaces the other.
    fn params(&self) -> CertificateParams {
        let mut params = CertificateParams::default();
        let id = params.key_identifier(&self.0).into_iter().take(4).fold(0, |id, byte| id << 8 | u32::from(byte));
        params.distinguished_name = named(&format!("Baton authority {id:08x}"));
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        params
    }
}

fn named(name: &str) -> DistinguishedName {
    let mut named = DistinguishedName::new();
    named.push(DnType::CommonName, name);
    named
}

fn lasting(mut params: CertificateParams, now: Timestamp, lifetime: SignedDuration) -> CertificateParams {
    params.not_before = SystemTime::from(saturating_add(now, BACKDATED)).into();
    params.not_after = SystemTime::from(saturating_add(now, lifetime)).into();
    params
}
