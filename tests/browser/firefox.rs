//! A smoke test in Firefox.
