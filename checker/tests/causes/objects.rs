//! Planted causes: objects.
