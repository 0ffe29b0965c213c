//! The error responses of providers, and the measurement of a link.

use std::time::Duration;

use http::Response;

use crate::{diagnosis, trial::measure};

#[test]
fn caps_locks_and_archives_are_told_from_permissions_and_full_buckets() {
    let download_cap =
        "Cannot download file, download bandwidth or transaction (Class B) cap exceeded.";
    for (action, status, code, message, expected) in [
        ("read", 403, "AccessDenied", download_cap, "Capped"),
        ("list", 403, "AccessDenied", "Transaction cap exceeded", "Capped"),
        ("write", 403, "AccessDenied", "Cannot upload files, storage cap exceeded.", "Full"),
        ("write", 403, "QuotaExceeded", "", "Full"),
        ("read", 403, "InvalidObjectState", "", "Archived"),
        ("read", 403, "AccessDenied", "Access Denied", "Denied"),
        ("delete", 403, "ObjectLockedByBucketPolicy", "", "Locked"),
        ("delete", 403, "RetentionPolicyNotMet", "", "Locked"),
        ("delete", 400, "InvalidRequest", "Object is WORM protected", "Locked"),
        ("delete", 403, "AccessDenied", "Access Denied", "NotDeletable"),
        ("list", 200, "InternalError", "", "Refused"),
    ] {
        let body = format!("<Error><Code>{code}</Code><Message>{message}</Message></Error>");
        let response = Response::builder().status(status).body(body.into()).unwrap();
        let cause = format!("{:?}", diagnosis::cause(&response, action, "auto"));
        assert!(cause.starts_with(expected), "{code} {message}: {cause}");
    }
}

#[test]
fn neither_latency_nor_one_slow_response_lowers_the_measured_speed() {
    for bytes_per_s in [16_000, 1_000_000, 16_000_000] {
        for (latency_ms, slow) in
            [0, 300, 1_500].into_iter().flat_map(|it| (0..9).map(move |slow| (it, slow)))
        {
            let mut requests = 0..;
            let measured = measure(|bytes| {
                let stall_ms = if requests.next() == Some(slow) { 5_000 } else { 0 };
                Ok(Duration::from_micros(bytes as u64 * 1_000_000 / bytes_per_s)
                    + Duration::from_millis(latency_ms + stall_ms))
            });
            let error = measured.unwrap().abs_diff(bytes_per_s);
            assert!(error < bytes_per_s / 100, "{latency_ms} ms, request {slow}");
        }
    }
}
