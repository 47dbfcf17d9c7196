//! Planted causes: copies.
