//! Planted causes: registers.
