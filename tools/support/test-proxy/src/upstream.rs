//! The correct server behind the proxy.

use serde_json::Value;

use crate::request::Request;

/// A response: its status and its body.
pub(crate) type Answer = (u16, Value);

pub(crate) struct Upstream {
    http: reqwest::Client,
    url: String,
}

impl Upstream {
    pub(crate) fn new(url: &str) -> anyhow::Result<Self> {
        let _ = rustls::crypto::ring::default_provider().install_default();
        Ok(Self { http: reqwest::Client::builder().no_proxy().build()?, url: url.to_owned() })
    }

    /// Sends one request, with the client's headers.
    pub(crate) async fn ask(&self, call: &Request) -> anyhow::Result<Answer> {
        let mut request = self.http.post(&self.url).body(call.body.to_string());
        for (name, value) in &call.headers {
            request = request.header(name, value);
        }
        let response =
            request.header("x-amz-target", format!("{}.{}", call.api, call.operation)).send().await?;
        let status = response.status().as_u16();
        Ok((status, serde_json::from_slice(&response.bytes().await?)?))
    }
}
