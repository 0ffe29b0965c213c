//! Tests of proxies.
