//! The trait of a client in Rust, and its object-safe form.

use std::sync::Arc;

use async_trait::async_trait;
use growler_workloads::external::DELETE;
use serde_json::Value;

/// Any error of a [`Client`]. Reports count errors by their first word.
pub type ClientError = Box<dyn std::error::Error + Send + Sync>;

/// Sends operations to the system under test.
///
/// Each worker has its own connection, and sends one operation at a time. The methods run on growler's tokio runtime, and
/// must not block.
pub trait Client: Send + Sync + 'static {
    /// One worker's connection to one node.
    type Connection: Send + 'static;

    /// Whether [`Self::invoke`] handles `delete`, which removes a register. Only then are deleted values tested.
    const OFFERS_DELETE: bool = false;

    /// Opens a connection before an operation. After an error or a timeout, the operation is `fail`: it was never sent.
    fn connect(&self, node: &Node) -> impl Future<Output = Result<Self::Connection, ClientError>> + Send;

    /// Sends one operation, and **never retries a write**. After an error, a timeout or a panic, the operation is `info`
    /// (it may still take effect), and the connection is dropped.
    fn invoke(
        &self,
        connection: &mut Self::Connection,
        request: &Request,
    ) -> impl Future<Output = Result<Response, ClientError>> + Send;

    /// Prepares the system before the load. It is retried, so it must be idempotent.
    fn set_up(
        &self,
        _connection: &mut Self::Connection,
    ) -> impl Future<Output = Result<(), ClientError>> + Send {
        async { Ok(()) }
    }

    /// Removes the run's data.
    fn tear_down(
        &self,
        _connection: &mut Self::Connection,
    ) -> impl Future<Output = Result<(), ClientError>> + Send {
        async { Ok(()) }
    }
}

/// The node to connect to.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Node {
    /// Its name, such as `n1`.
    pub name: String,
    /// Its endpoint. Connections to other addresses bypass partitions.
    pub url: String,
    /// The `host:port` of that URL.
    pub address: String,
    /// A name that is unique to the run, and a valid table name. Keys repeat between runs, so keep all data under it.
    pub namespace: String,
}

/// One operation. `docs/guides/other-systems.md#external-clients` lists the functions of the built-in workloads.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Request {
    /// The function, such as `read`.
    pub function: &'static str,
    /// The object. None if the argument names the keys, as in a transaction.
    pub key: Option<String>,
    /// The argument, or null.
    pub value: Value,
}

/// The definite outcome of an operation. If in doubt, return an error instead.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub enum Response {
    /// It took effect, with this result or null.
    Ok(Value),
    /// It had no effect and never will, for this reason. A `cas` or `transfer` whose condition is false fails with
    /// `condition-failed`.
    Fail(String),
}

/// A [`Client`] of any type.
#[async_trait]
pub(crate) trait AnyClient: Send + Sync {
    /// The optional functions of the protocol that it handles.
    fn optional_functions(&self) -> Vec<String>;
    async fn connect(self: Arc<Self>, node: &Node) -> Result<Box<dyn AnyConnection>, ClientError>;
}

/// A connection with its client.
#[async_trait]
pub(crate) trait AnyConnection: Send {
    async fn invoke(&mut self, request: &Request) -> Result<Response, ClientError>;
    async fn set_up(&mut self) -> Result<(), ClientError>;
    async fn tear_down(&mut self) -> Result<(), ClientError>;
}

#[async_trait]
impl<C: Client> AnyClient for C {
    fn optional_functions(&self) -> Vec<String> {
        Vec::from_iter(C::OFFERS_DELETE.then(|| DELETE.to_owned()))
    }

    async fn connect(self: Arc<Self>, node: &Node) -> Result<Box<dyn AnyConnection>, ClientError> {
        let connection = Client::connect(&*self, node).await?;
        Ok(Box::new(Connected { client: self, connection }))
    }
}

struct Connected<C: Client> {
    client: Arc<C>,
    connection: C::Connection,
}

#[async_trait]
impl<C: Client> AnyConnection for Connected<C> {
    async fn invoke(&mut self, request: &Request) -> Result<Response, ClientError> {
        self.client.invoke(&mut self.connection, request).await
    }

    async fn set_up(&mut self) -> Result<(), ClientError> {
        self.client.set_up(&mut self.connection).await
    }

    async fn tear_down(&mut self) -> Result<(), ClientError> {
        self.client.tear_down(&mut self.connection).await
    }
}
