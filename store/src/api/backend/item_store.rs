//! The item operations of the store's own backends, which can fail in more ways than those of a [`super::Backend`].

use async_trait::async_trait;

use super::{
    Ask, Consistency, Got, IndexRange, Page, QueryRange, ScanRange, StoreError, Together, Transacted,
    Transaction, Written,
};
use crate::bugs::Bugs;
use crate::item::PrimaryKey;
use crate::mutation::Mutation;

/// Each method has the contract of its namesake in [`super::Backend`].
#[async_trait]
pub(crate) trait ItemStore: Send + Sync {
    async fn write(&self, mutation: Mutation, ask: &Ask) -> Result<Written, StoreError>;
    async fn transact(&self, transaction: Transaction) -> Result<Transacted, StoreError>;
    async fn get_together(&self, keys: &[(String, PrimaryKey)]) -> Result<Together, StoreError>;
    async fn get(
        &self,
        table: &str,
        key: &PrimaryKey,
        level: Consistency,
        ask: &Ask,
    ) -> Result<Got, StoreError>;
    async fn query(&self, range: QueryRange, consistency: Consistency) -> Result<Page, StoreError>;
    async fn scan(&self, range: ScanRange, consistency: Consistency) -> Result<Page, StoreError>;
    async fn index(&self, range: IndexRange, consistency: Consistency) -> Result<Page, StoreError>;

    /// The node's planted bugs, for those that are in the API's handlers.
    fn bugs(&self) -> Bugs;
}

/// Keeps the private trait out of the public one's signature.
pub struct ItemStoreRef<'a>(pub(crate) &'a dyn ItemStore);

/// Awaits an operation of a backend's [`ItemStore`], or of the backend itself if it has none. The error is an `ApiError`.
macro_rules! call_items {
    ($backend:ident.$operation:ident($($argument:expr),+)) => {
        match $backend.item_store() {
            Some(items) => items.0.$operation($($argument),+).await.map_err(ApiError::from),
            None => $backend.$operation($($argument),+).await.map_err(ApiError::from),
        }
    };
}
pub(crate) use call_items;
