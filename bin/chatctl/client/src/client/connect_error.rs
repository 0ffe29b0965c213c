//! Connection errors that retrying cannot fix: an untrusted, expired or mismatched certificate, or the wrong URL
//! scheme.

use std::{error::Error, io};

use rustls::{CertificateError, Error as TlsError, InvalidMessage};

/// A permanent connection error. Failure reasons are strings, so it is recognized by its description.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum ConnectError {
    /// The certificate was not issued by a trusted CA.
    UntrustedIssuer,
    Expired,
    NotYetValid,
    WrongHostName,
    /// The URL is https, but the server uses plain HTTP.
    ServerUsesHttp,
    /// The URL is http, but the server uses TLS.
    ServerUsesHttps,
}

const ALL: [ConnectError; 6] = [
    ConnectError::UntrustedIssuer,
    ConnectError::Expired,
    ConnectError::NotYetValid,
    ConnectError::WrongHostName,
    ConnectError::ServerUsesHttp,
    ConnectError::ServerUsesHttps,
];

impl ConnectError {
    const fn description(self) -> &'static str {
        match self {
            Self::UntrustedIssuer => {
                "its certificate is from an authority that is not trusted on this machine"
            }
            Self::Expired => "its certificate has expired",
            Self::NotYetValid => "its certificate is not valid yet",
            Self::WrongHostName => "its certificate is not valid for this host name",
            Self::ServerUsesHttp => "this port uses http, not https",
            Self::ServerUsesHttps => "this port uses https, not http",
        }
    }

    /// The suggested fix.
    pub(crate) const fn fix(self) -> &'static str {
        match self {
            Self::UntrustedIssuer => {
                "pass the cluster's ca.pem with --ca FILE, or set `ca` in the configuration"
            }
            Self::Expired => {
                "check this machine's clock; if it is correct, run `node certs renew --dir DIR` on the host \
                 with the cluster's CA"
            }
            Self::NotYetValid => {
                "correct the clock of this machine, of that node, or of the host with the cluster's CA"
            }
            Self::WrongHostName => {
                "use a host name from the certificate in --endpoint or the configuration"
            }
            Self::ServerUsesHttp => {
                "write http:// for a local node with `client = \"off\"`, or check that the port does not \
                 belong to another service"
            }
            Self::ServerUsesHttps => "write https:// in --endpoint or the configuration",
        }
    }

    /// Returns the error whose description occurs in `reason`.
    pub(crate) fn from_reason(reason: &str) -> Option<Self> {
        ALL.into_iter().find(|fault| reason.contains(fault.description()))
    }

    fn of(error: &TlsError) -> Option<Self> {
        use CertificateError as Bad;
        let TlsError::InvalidCertificate(bad) = error else {
            let plain =
                matches!(error, TlsError::InvalidMessage(InvalidMessage::InvalidContentType));
            return plain.then_some(Self::ServerUsesHttp);
        };
        // A CA with the same name but a different key causes `BadSignature`.
        if matches!(bad, Bad::UnknownIssuer | Bad::BadSignature) {
            Some(Self::UntrustedIssuer)
        } else if matches!(bad, Bad::Expired | Bad::ExpiredContext { .. }) {
            Some(Self::Expired)
        } else if matches!(bad, Bad::NotValidYet | Bad::NotValidYetContext { .. }) {
            Some(Self::NotYetValid)
        } else if matches!(bad, Bad::NotValidForName | Bad::NotValidForNameContext { .. }) {
            Some(Self::WrongHostName)
        } else {
            None
        }
    }
}

/// Returns the suggested fix if `reason`, a failure from a [`Probe`](crate::Probe), is one that retrying cannot fix:
/// an untrusted, expired or mismatched certificate, or the wrong URL scheme.
#[must_use]
pub fn connect_error_hint(reason: &str) -> Option<&'static str> {
    ConnectError::from_reason(reason).map(ConnectError::fix)
}

/// Prefix of a node's message for an outage that lasts until an operator starts another node.
const OUTAGE: &str = "chat is down: ";

/// Part of that message if the cluster needs a disk that is lost.
const DISK_LOST: &str = "no leader can be elected without it";

/// Part of a node's message for a feature that waits until an operator releases the feature level.
const LEVEL_HELD: &str = "the feature level is held";

/// Returns the hint for a request that had no effect.
pub(crate) fn hint(detail: &str) -> &'static str {
    match ConnectError::from_reason(detail) {
        Some(fault) => fault.fix(),
        None if detail.contains("checkpoints fail their check") => {
            "`chatctl doctor` shows the cause"
        }
        None if detail.contains("the leader's disk") => {
            "free up disk space; `chatctl cluster status` shows which nodes are full"
        }
        None if detail.contains(LEVEL_HELD) || detail.contains("not every node runs a version") => {
            "finish the upgrade; `chatctl cluster status` shows what it waits for"
        }
        None if detail.contains(DISK_LOST) => "an operator has to recover the cluster",
        None if detail.contains(OUTAGE) => {
            "once that is done, chat resumes automatically and you can retry"
        }
        None => "check the endpoints, and that a majority of the nodes is running",
    }
}

/// Describes a permanent connection error, or else returns the innermost cause.
pub(crate) fn describe(error: &(dyn Error + 'static)) -> String {
    let mut cause = error;
    loop {
        if let Some(tls) = tls_error(cause) {
            return match (ConnectError::of(tls), tls) {
                (Some(ConnectError::WrongHostName), TlsError::InvalidCertificate(bad)) => {
                    format!("{}{}", ConnectError::WrongHostName.description(), host_names(bad))
                }
                (Some(fault), _) => fault.description().to_owned(),
                (None, _) => tls.to_string(),
            };
        }
        match cause.source() {
            Some(source) => cause = source,
            None => break,
        }
    }
    let text = cause.to_string();
    // The HTTP client's error when a TLS server responds to a plaintext request.
    if text == "invalid HTTP version parsed" {
        ConnectError::ServerUsesHttps.description().to_owned()
    } else if text.contains("without sending TLS close_notify") {
        // The original links to the TLS library's manual.
        "the connection was closed early".to_owned()
    } else {
        text
    }
}

/// Extracts a TLS error that is wrapped in an `io::Error`, which `Error::source` would skip.
fn tls_error<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a TlsError> {
    if let Some(tls) = error.downcast_ref::<TlsError>() {
        return Some(tls);
    }
    tls_error(error.downcast_ref::<io::Error>()?.get_ref()?)
}

/// Lists the host names in the certificate.
fn host_names(bad: &CertificateError) -> String {
    let CertificateError::NotValidForNameContext { presented, .. } = bad else {
        return String::new();
    };
    // Names are formatted as `DnsName("chat1.example.org")` or `IpAddress(10.0.0.1)`. Other kinds are irrelevant to
    // clients.
    let host_names = presented.iter().filter_map(|name| {
        let name = name.strip_prefix("DnsName(").or_else(|| name.strip_prefix("IpAddress("))?;
        Some(name.trim_end_matches(')').trim_matches('"'))
    });
    let host_names: Vec<&str> = host_names.collect();
    if host_names.is_empty() {
        String::new()
    } else {
        format!(", only for {}", host_names.join(", "))
    }
}

/// Whether retrying is pointless: every node failed permanently, or one failed because of this machine's
/// configuration and the rest are unreachable.
pub(crate) fn is_permanent(reasons: &[&str]) -> bool {
    let faults = || reasons.iter().filter_map(|reason| ConnectError::from_reason(reason));
    let is_local = |fault| {
        matches!(
            fault,
            ConnectError::UntrustedIssuer
                | ConnectError::ServerUsesHttp
                | ConnectError::ServerUsesHttps
        )
    };
    let unreachable = reasons.iter().filter(|reason| is_unreachable(reason)).count();
    let permanent = faults().count();
    permanent > 0
        && (permanent == reasons.len()
            || faults().any(is_local) && permanent + unreachable == reasons.len())
}

/// Whether the node is unreachable: connection refused, no route, unknown host or timeout.
fn is_unreachable(reason: &str) -> bool {
    ["os error", "no response", "timed out"].iter().any(|end| reason.contains(end))
}

/// Returns the outage message if every responding node reports one. A single partitioned node may report an outage
/// while the others are serving.
pub(crate) fn outage<'a>(reasons: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    unanimous(reasons, |reason| reason.starts_with(OUTAGE))
}

/// Returns the message about a held feature level if every responding node reports one.
pub(crate) fn level_hold<'a>(reasons: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    unanimous(reasons, |reason| reason.contains(LEVEL_HELD))
}

fn unanimous<'a>(
    reasons: impl Iterator<Item = &'a str>,
    is_match: fn(&str) -> bool,
) -> Option<&'a str> {
    let (matches, others): (Vec<_>, Vec<_>) = reasons.partition(|reason| is_match(reason));
    matches.first().copied().filter(|_| others.into_iter().all(is_unreachable))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn describe_tls(error: TlsError) -> String {
        // Wrap the error as reqwest and the WebSocket library do.
        describe(&io::Error::other(io::Error::other(error)))
    }

    #[test]
    fn each_error_is_recognized_by_its_description_and_has_a_hint() {
        let bad = TlsError::InvalidCertificate;
        for (error, fault) in [
            (bad(CertificateError::UnknownIssuer), ConnectError::UntrustedIssuer),
            (bad(CertificateError::BadSignature), ConnectError::UntrustedIssuer),
            (bad(CertificateError::Expired), ConnectError::Expired),
            (bad(CertificateError::NotValidYet), ConnectError::NotYetValid),
            (bad(CertificateError::NotValidForName), ConnectError::WrongHostName),
            (InvalidMessage::InvalidContentType.into(), ConnectError::ServerUsesHttp),
        ] {
            assert_eq!(
                ConnectError::from_reason(&format!("https://a:1: {}", describe_tls(error))),
                Some(fault)
            );
        }
        assert!(hint(ConnectError::UntrustedIssuer.description()).contains("--ca"));
        assert!(hint("https://a:1: the leader's disk has no room for writes").contains("space"));
        let lost =
            "chat is down: the disk of node 2 is lost, and no leader can be elected without it";
        assert!(hint(lost).contains("recover"));
        assert_eq!(ConnectError::from_reason(&describe_tls(TlsError::DecryptError)), None);
    }

    #[test]
    fn a_host_name_mismatch_lists_the_valid_names() {
        let bad = CertificateError::NotValidForNameContext {
            expected: "localhost".try_into().unwrap(),
            presented: vec![
                "UniformResourceIdentifier(\"holdfast://1/node/1\")".to_owned(),
                "DnsName(\"chat1.example.org\")".to_owned(),
                "IpAddress(10.0.0.1)".to_owned(),
            ],
        };
        let description = describe_tls(TlsError::InvalidCertificate(bad));
        let expected =
            "its certificate is not valid for this host name, only for chat1.example.org, 10.0.0.1";
        assert_eq!(description, expected);
    }

    #[test]
    fn retries_continue_while_any_node_may_recover() {
        let (local, remote) =
            (ConnectError::UntrustedIssuer.description(), ConnectError::Expired.description());
        let down = "Connection refused (os error 111)";
        for all in [&[local, local][..], &[remote, local], &[remote, remote], &[down, local]] {
            assert!(is_permanent(all), "{all:?}");
        }
        let outage = |all: &[&'static str]| outage(all.iter().copied());
        let start = "chat is down: start node 3";
        assert_eq!(outage(&[down, start]), Some(start));
        assert_eq!(outage(&[start, "the outcome is unknown"]), None, "that node may be the leader");
        assert_eq!(outage(&[down]), None);
        let election = "no leader confirmed itself in time";
        for all in [&[local, election][..], &[down, remote], &[down, down], &[]] {
            assert!(!is_permanent(all), "{all:?}");
        }
    }
}
