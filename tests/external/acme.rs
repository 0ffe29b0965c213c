//! Tests of acme.
