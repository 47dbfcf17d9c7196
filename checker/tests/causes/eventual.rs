//! Planted causes: eventual.
