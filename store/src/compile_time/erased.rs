//! A shared pointer that shortens this crate's compile time.
//!
//! To prove that a future is `Send`, rustc visits every type that the future can reach, and does so again for each future.
//! Most of ours reach the many types inside openraft and redb. The proof stops at a trait object.

use std::ops::Deref;
use std::sync::Arc;

/// Like `Arc<T>`, but through a trait object.
pub(crate) struct Erased<T>(Arc<dyn Deref<Target = T> + Send + Sync>);

impl<T: Send + Sync + 'static> Erased<T> {
    pub(crate) fn new(value: T) -> Self {
        Self(Arc::new(Box::new(value)))
    }
}

impl<T: Default + Send + Sync + 'static> Default for Erased<T> {
    fn default() -> Self {
        Self::new(T::default())
    }
}

impl<T> Clone for Erased<T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<T> Deref for Erased<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}
