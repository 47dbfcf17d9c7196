//! Planted causes: transactions.
