//! Planted causes: banks.
