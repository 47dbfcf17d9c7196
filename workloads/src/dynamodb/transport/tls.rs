//! TLS by rustls with ring, trusting the system's roots and those of `--cacert`.
//!
//! The configuration is built once per run, because reading the system's roots takes milliseconds. [`CertificateVerifier`]
//! differs from rustls's in two ways, and is no weaker. For a bare IP address behind growler's proxy, it verifies the
//! certificate against the real address. And it accepts a server that presents the very certificate of `--cacert`, even if
//! that is a CA: `openssl req -x509` creates such certificates, other clients accept them, and webpki rejects them as *CA
//! used as end entity*.

use std::path::Path;
use std::sync::Arc;

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, OtherError, RootCertStore, SignatureScheme,
};
use rustls_platform_verifier::Verifier;

use crate::dynamodb::error::ClientError;
use crate::dynamodb::settings_file::read_settings;

/// What the clients of a run need for https. Without an https endpoint it trusts nothing and reads nothing.
#[derive(Debug, Clone)]
pub(crate) struct Tls {
    provider: Arc<CryptoProvider>,
    verifier: Option<CertificateVerifier>,
}

impl Tls {
    /// For plain http alone.
    pub(crate) fn none() -> Self {
        Self { provider: Arc::new(rustls::crypto::ring::default_provider()), verifier: None }
    }

    /// With the system's roots, and those in `cacert`.
    pub(crate) fn new(cacert: Option<&Path>) -> Result<Self, ClientError> {
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let roots = cacert.map(read_roots).transpose()?.unwrap_or_default();
        let verifier =
            CertificateVerifier::new(roots, &provider).map_err(|e| ClientError::Tls(e.to_string()))?;
        Ok(Self { provider, verifier: Some(verifier) })
    }

    /// The configuration for one endpoint.
    pub(crate) fn config(
        &self,
        certified: Option<&ServerName<'static>>,
    ) -> Result<ClientConfig, ClientError> {
        let builder = ClientConfig::builder_with_provider(self.provider.clone())
            .with_safe_default_protocol_versions()
            .map_err(|e| ClientError::Tls(e.to_string()))?;
        let Some(verifier) = &self.verifier else {
            return Ok(builder.with_root_certificates(RootCertStore::empty()).with_no_client_auth());
        };
        let verifier = CertificateVerifier { name: certified.cloned(), ..verifier.clone() };
        Ok(builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier)).with_no_client_auth())
    }
}

/// The certificates of a PEM file; at least one.
pub(crate) fn read_roots(path: &Path) -> Result<Vec<CertificateDer<'static>>, ClientError> {
    let wrong = |reason: String| ClientError::CaCert { path: path.to_owned(), reason };
    let pem = read_settings(path).map_err(|e| wrong(e.to_string()))?;
    let roots = CertificateDer::pem_slice_iter(&pem)
        .collect::<Result<Vec<_>, _>>()
        .map_err(|e| wrong(e.to_string()))?;
    if roots.is_empty() {
        return Err(wrong("it contains no certificate".to_owned()));
    }
    Ok(roots)
}

/// Verifies a server's certificate.
#[derive(Debug, Clone)]
struct CertificateVerifier {
    /// The system's roots, and those that the user named.
    all: Arc<Verifier>,
    /// Those that the user named with `--cacert`, alone.
    named: Option<Arc<WebPkiServerVerifier>>,
    roots: Arc<[CertificateDer<'static>]>,
    /// The endpoint's real name, where the connection goes by another one.
    name: Option<ServerName<'static>>,
}

impl CertificateVerifier {
    fn new(roots: Vec<CertificateDer<'static>>, provider: &Arc<CryptoProvider>) -> Result<Self, Error> {
        let all = Verifier::new_with_extra_roots(roots.clone(), provider.clone())?;
        let mut store = RootCertStore::empty();
        store.add_parsable_certificates(roots.iter().cloned());
        let build = |store| WebPkiServerVerifier::builder_with_provider(store, provider.clone()).build();
        let named = (!store.is_empty()).then(|| build(store.into())).transpose();
        let named = named.map_err(|e| Error::Other(OtherError(Arc::new(e))))?;
        Ok(Self { all: Arc::new(all), named, roots: roots.into(), name: None })
    }
}

impl ServerCertVerifier for CertificateVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        connected_to: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let name = self.name.as_ref().unwrap_or(connected_to);
        let Some(named) = self.named.as_ref().filter(|_| self.roots.contains(end_entity)) else {
            return self.all.verify_server_cert(end_entity, intermediates, name, ocsp_response, now);
        };
        match named.verify_server_cert(end_entity, intermediates, name, ocsp_response, now) {
            // webpki asks this after the certificate's dates and before its name.
            Err(e) if is_authority(&e) => {
                rustls::client::verify_server_name(&ParsedCertificate::try_from(end_entity)?, name)?;
                Ok(ServerCertVerified::assertion())
            }
            verified => verified,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.all.verify_tls12_signature(message, cert, dss)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.all.verify_tls13_signature(message, cert, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.all.supported_verify_schemes()
    }
}

/// Why a server's certificate was refused, where that is what `error` is, and what to do about it.
pub(crate) fn refused_certificate(error: &Error) -> Option<String> {
    let Error::InvalidCertificate(reason) = error else { return None };
    Some(match reason {
        _ if is_authority(error) => {
            "it is an untrusted CA certificate: pass that certificate with --cacert".to_owned()
        }
        CertificateError::UnknownIssuer => {
            "its issuer is not trusted: name the issuer's certificate with --cacert".to_owned()
        }
        _ => error.to_string(),
    })
}

/// True when a certificate was refused because it may also sign others.
fn is_authority(error: &Error) -> bool {
    let Error::InvalidCertificate(CertificateError::Other(OtherError(cause))) = error else { return false };
    cause.downcast_ref() == Some(&webpki::Error::CaUsedAsEndEntity)
}
