//! Signs DynamoDB's requests with Signature Version 4.
//!
//! A signer is immutable. Refreshed credentials get a new one ([`Signer::successor`]).
//!
//! The session token is the only secret that leaves this process. A server that echoes it would leak it into histories and
//! reports, so it is removed from every response ([`Signer::conceal`]).

use std::time::SystemTime;

use aws_credential_types::Credentials;
use aws_sigv4::http_request::{SignableBody, SignableRequest, SigningError, SigningSettings, sign};
use aws_sigv4::sign::v4;
use aws_smithy_runtime_api::client::identity::Identity as SigningIdentity;
use bytes::Bytes;
use growler_checker::dynamodb::redaction::redact;
use http::{HeaderMap, HeaderName, HeaderValue, Response};

use super::credentials::Identity;

/// What replaces a token.
const CONCEALED: &[u8] = b"(the session's token)";

/// How many generations of credentials are removed from responses. Each costs a scan of every response.
const GENERATIONS: usize = 4;

/// Signs requests for one identity.
pub(crate) struct Signer {
    identity: SigningIdentity,
    region: String,
    settings: SigningSettings,
    /// The credentials in use, then those that they replaced.
    generations: Vec<Credentials>,
}

impl std::fmt::Debug for Signer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Signer").field("region", &self.region).finish_non_exhaustive()
    }
}

/// The parts of `credentials` that must not reach a file.
pub(crate) fn secrets(credentials: &Credentials) -> impl Iterator<Item = &str> {
    let keys = [credentials.access_key_id(), credentials.secret_access_key()];
    keys.into_iter().chain(credentials.session_token())
}

/// Why a request could not be signed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SignatureError {
    #[error(transparent)]
    Parameters(#[from] v4::signing_params::BuildError),
    #[error(transparent)]
    Signing(#[from] SigningError),
    #[error(transparent)]
    Name(#[from] http::header::InvalidHeaderName),
    #[error(transparent)]
    Value(#[from] http::header::InvalidHeaderValue),
}

impl Signer {
    pub(crate) fn new(identity: &Identity) -> Self {
        Self {
            identity: identity.credentials.clone().into(),
            region: identity.region.clone(),
            settings: SigningSettings::default(),
            generations: vec![identity.credentials.clone()],
        }
    }

    /// A signer for refreshed credentials, which still conceals the earlier ones.
    pub(crate) fn successor(&self, credentials: Credentials) -> Self {
        let earlier = self.generations.iter().take(GENERATIONS - 1).cloned();
        Self {
            identity: credentials.clone().into(),
            region: self.region.clone(),
            settings: self.settings.clone(),
            generations: std::iter::once(credentials).chain(earlier).collect(),
        }
    }

    pub(crate) fn credentials(&self) -> &Credentials {
        &self.generations[0]
    }

    /// The same response without the session's token.
    pub(crate) fn conceal(&self, mut response: Response<Bytes>) -> Response<Bytes> {
        let tokens = self.generations.iter().filter_map(Credentials::session_token);
        for token in tokens.filter(|token| !token.is_empty()).map(str::as_bytes) {
            if let Some(body) = without(response.body(), token) {
                *response.body_mut() = body.into();
            }
            for value in response.headers_mut().values_mut() {
                let concealed = without(value.as_bytes(), token);
                if let Some(concealed) = concealed.and_then(|value| HeaderValue::from_bytes(&value).ok()) {
                    *value = concealed;
                }
            }
        }
        response
    }

    /// Removes the credentials and signatures that a server echoed in an error message, which the history records.
    pub(crate) fn redact(&self, message: &str) -> String {
        redact(message, &self.generations.iter().flat_map(secrets).map(str::to_owned).collect::<Vec<_>>())
    }

    /// Adds the signature's headers to `headers`, which must hold all others that are sent, `host` included.
    /// `path` is the URL's. `region` overrides the identity's.
    pub(crate) fn sign(
        &self,
        path: &str,
        region: Option<&str>,
        headers: &mut HeaderMap,
        body: &[u8],
        time: SystemTime,
    ) -> Result<(), SignatureError> {
        let parameters = v4::SigningParams::builder()
            .identity(&self.identity)
            .region(region.unwrap_or(&self.region))
            .name("dynamodb")
            .time(time)
            .settings(self.settings.clone())
            .build()?
            .into();
        let signed = headers.iter().map(|(name, value)| (name.as_str(), value.to_str().unwrap_or_default()));
        let request = SignableRequest::new("POST", path, signed, SignableBody::Bytes(body))?;
        let (instructions, _signature) = sign(request, &parameters)?.into_parts();
        for header in instructions.into_parts().0 {
            let mut value = HeaderValue::from_str(header.value())?;
            value.set_sensitive(header.sensitive());
            headers.insert(HeaderName::from_bytes(header.name().as_bytes())?, value);
        }
        Ok(())
    }
}

/// The same bytes without `secret`; none where it is not in them.
fn without(bytes: &[u8], secret: &[u8]) -> Option<Vec<u8>> {
    let find = |bytes: &[u8]| bytes.windows(secret.len()).position(|window| window == secret);
    let (mut rest, mut kept) = (bytes, Vec::new());
    while let Some(at) = find(rest) {
        kept.extend_from_slice(&rest[..at]);
        kept.extend_from_slice(CONCEALED);
        rest = &rest[at + secret.len()..];
    }
    (rest.len() < bytes.len()).then(|| [&kept[..], rest].concat())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::{Duration, UNIX_EPOCH};

    fn signer(token: Option<&str>) -> Signer {
        let credentials = Credentials::from_keys("AKIDEXAMPLE", "secret", token.map(str::to_owned));
        Signer::new(&Identity { credentials, region: "us-east-1".into(), source: "test".into() })
    }

    fn signed(token: Option<&str>) -> HeaderMap {
        let signer = signer(token);
        let mut headers = HeaderMap::new();
        headers.insert("host", HeaderValue::from_static("db.example:8000"));
        headers.insert("x-amz-target", HeaderValue::from_static("DynamoDB_20120810.ListTables"));
        headers.insert("content-type", HeaderValue::from_static("application/x-amz-json-1.0"));
        signer.sign("/", None, &mut headers, b"{}", UNIX_EPOCH + Duration::from_secs(1_700_000_000)).unwrap();
        headers
    }

    #[test]
    fn the_real_host_and_the_target_are_signed() {
        let headers = signed(None);
        let authorization = headers["authorization"].to_str().unwrap();
        // The signature was computed by another program, straight from AWS's description of the algorithm.
        let expected = "AWS4-HMAC-SHA256 Credential=AKIDEXAMPLE/20231114/us-east-1/dynamodb/aws4_request, \
             SignedHeaders=content-type;host;x-amz-date;x-amz-target, \
             Signature=92535b24399960d042d6f2fbb373c80e65e1842e405c3c2424d228815c2a6c96";
        assert_eq!(authorization, expected);
        assert_eq!(headers["x-amz-date"], "20231114T221320Z");
    }

    #[test]
    fn a_session_token_is_sent_and_signed() {
        let headers = signed(Some("t0ken"));
        assert_eq!(headers["x-amz-security-token"], "t0ken");
        assert!(headers["authorization"].to_str().unwrap().contains(";x-amz-security-token;"));
    }

    #[test]
    fn an_error_message_loses_an_echoed_signature_and_an_escaped_token() {
        let message = format!("bad Signature={} for FwoGZXIvYXdzEBYa%2BDHtokenSecondPart", "9c".repeat(32));
        assert_eq!(
            signer(Some("FwoGZXIvYXdzEBYa+DHtokenSecondPart")).redact(&message),
            "bad Signature=(redacted) for (redacted)%2B(redacted)"
        );
    }

    #[test]
    fn a_token_that_a_server_tells_back_is_taken_out_of_its_answer() {
        let answer = |text: &str| {
            let said = HeaderValue::from_str(text).unwrap();
            Response::builder().header("x-said", said).body(Bytes::from(text.to_owned())).unwrap()
        };
        let concealed = signer(Some("t0ken")).conceal(answer("you sent t0ken, t0ken!"));
        let expected = "you sent (the session's token), (the session's token)!";
        assert_eq!(
            (concealed.body().as_ref(), &concealed.headers()["x-said"]),
            (expected.as_bytes(), &expected.parse().unwrap())
        );
        assert!(!format!("{:?}", signer(Some("t0ken"))).contains("t0ken"));
        assert_eq!(signer(None).conceal(answer("nothing")).body().as_ref(), b"nothing");
    }
}
