//! Faults between this machine and a running node that do not pass by waiting: a certificate that is not trusted
//! here, has expired or has another name, or http where https is spoken.

use std::{error::Error, io};

use rustls::{CertificateError, Error as TlsError, InvalidMessage};

/// One such fault. Its words stand in what is told of the node, and lead to the remedy.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Fault {
    /// No authority that is trusted here gave the certificate.
    Authority,
    Expired,
    Early,
    Name,
    /// https was asked for, and plain http is spoken.
    Plain,
    /// Plain http was asked for, and https is spoken.
    Secure,
}

const ALL: [Fault; 6] =
    [Fault::Authority, Fault::Expired, Fault::Early, Fault::Name, Fault::Plain, Fault::Secure];

impl Fault {
    const fn words(self) -> &'static str {
        match self {
            Self::Authority => "its certificate is from an authority that is not trusted here",
            Self::Expired => "its certificate has expired",
            Self::Early => "its certificate is not valid yet",
            Self::Name => "its certificate does not have this name",
            Self::Plain => "it speaks http there, not https",
            Self::Secure => "it speaks https there, not http",
        }
    }

    /// What to do about it.
    pub(crate) const fn mend(self) -> &'static str {
        match self {
            Self::Authority => {
                "give the ca.pem of this cluster with --ca FILE, or as `ca` in the configuration"
            }
            Self::Expired => {
                "where the cluster's CA is: node certs renew --dir DIR; or is this machine's clock wrong?"
            }
            Self::Early => "set the clock of this machine right, or that of the one with the CA",
            Self::Name => {
                "use an address that the certificate has, in --endpoint or the configuration"
            }
            Self::Plain => {
                "write http:// for a node on this machine that has `client = \"off\"`; or is it another \
                 program's port?"
            }
            Self::Secure => "write https:// in --endpoint or the configuration",
        }
    }

    /// The fault that these words tell of, if any.
    pub(crate) fn told(reason: &str) -> Option<Self> {
        ALL.into_iter().find(|fault| reason.contains(fault.words()))
    }

    fn of(error: &TlsError) -> Option<Self> {
        use CertificateError as Bad;
        let TlsError::InvalidCertificate(bad) = error else {
            let plain =
                matches!(error, TlsError::InvalidMessage(InvalidMessage::InvalidContentType));
            return plain.then_some(Self::Plain);
        };
        // An authority of the same name with another key is another authority.
        if matches!(bad, Bad::UnknownIssuer | Bad::BadSignature) {
            Some(Self::Authority)
        } else if matches!(bad, Bad::Expired | Bad::ExpiredContext { .. }) {
            Some(Self::Expired)
        } else if matches!(bad, Bad::NotValidYet | Bad::NotValidYetContext { .. }) {
            Some(Self::Early)
        } else if matches!(bad, Bad::NotValidForName | Bad::NotValidForNameContext { .. }) {
            Some(Self::Name)
        } else {
            None
        }
    }
}

/// How a node begins to say that chat is down until somebody starts another one.
const OUTAGE: &str = "chat is down: ";

/// What to do when nothing was done, for these reasons.
pub(crate) fn hint(detail: &str) -> &'static str {
    match Fault::told(detail) {
        Some(fault) => fault.mend(),
        // Nodes say this when their disks are full.
        None if detail.contains("disk has no room") => {
            "free some space: `chatctl cluster status` says on which nodes"
        }
        None if detail.contains("`node recover") => "an operator has to recover the cluster",
        None if detail.contains(OUTAGE) => "chat goes on by itself then: ask again",
        None => "check the endpoints and that a majority of the nodes runs",
    }
}

/// The error in plain words, if it is one of these faults; else its innermost reason.
pub(super) fn in_words(error: &(dyn Error + 'static)) -> String {
    let mut cause = error;
    loop {
        if let Some(tls) = tls_error(cause) {
            return match (Fault::of(tls), tls) {
                (Some(Fault::Name), TlsError::InvalidCertificate(bad)) => {
                    format!("{}{}", Fault::Name.words(), names(bad))
                }
                (Some(fault), _) => fault.words().to_owned(),
                (None, _) => tls.to_string(),
            };
        }
        match cause.source() {
            Some(source) => cause = source,
            None => break,
        }
    }
    let text = cause.to_string();
    // A TLS server's answer to a plain request, as an HTTP client reads it.
    if text == "invalid HTTP version parsed" { Fault::Secure.words().to_owned() } else { text }
}

/// The TLS error inside an error of the transport: `source` passes over it.
fn tls_error<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a TlsError> {
    if let Some(tls) = error.downcast_ref::<TlsError>() {
        return Some(tls);
    }
    tls_error(error.downcast_ref::<io::Error>()?.get_ref()?)
}

/// The names that the certificate has.
fn names(bad: &CertificateError) -> String {
    let CertificateError::NotValidForNameContext { presented, .. } = bad else {
        return String::new();
    };
    // Names are written as `DnsName("chat1.example.org")` and `IpAddress(10.0.0.1)`; no client asks for other
    // kinds.
    let names = presented.iter().filter_map(|name| {
        let name = name.strip_prefix("DnsName(").or_else(|| name.strip_prefix("IpAddress("))?;
        Some(name.trim_end_matches(')').trim_matches('"'))
    });
    let names: Vec<&str> = names.collect();
    if names.is_empty() { String::new() } else { format!(", but {}", names.join(", ")) }
}

/// Whether waiting is of no use, for these reasons of all nodes: each is a fault, or one is a fault of this
/// machine, which would be met at the silent nodes too.
pub(super) fn is_lasting(reasons: &[&str]) -> bool {
    let faults = || reasons.iter().filter_map(|reason| Fault::told(reason));
    let is_ours = |fault| matches!(fault, Fault::Authority | Fault::Plain | Fault::Secure);
    let silent = reasons.iter().filter(|reason| is_silent(reason)).count();
    let faulty = faults().count();
    faulty > 0
        && (faulty == reasons.len() || faults().any(is_ours) && faulty + silent == reasons.len())
}

/// Was the connection refused, or is there no route or no such name?
fn is_silent(reason: &str) -> bool {
    ["os error", "no answer", "timed out"].iter().any(|end| reason.contains(end))
}

/// Says that chat is down, if every node that answers says so. A single node that is cut off may say so while the
/// others serve.
pub(super) fn outage<'a>(reasons: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let (down, others): (Vec<_>, Vec<_>) = reasons.partition(|reason| reason.starts_with(OUTAGE));
    down.first().copied().filter(|_| others.into_iter().all(is_silent))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn said(error: TlsError) -> String {
        // The error wrapped as reqwest and the WebSocket library wrap it.
        in_words(&io::Error::other(io::Error::other(error)))
    }

    #[test]
    fn each_fault_is_known_by_its_words_and_has_a_mend() {
        let bad = TlsError::InvalidCertificate;
        for (error, fault) in [
            (bad(CertificateError::UnknownIssuer), Fault::Authority),
            (bad(CertificateError::BadSignature), Fault::Authority),
            (bad(CertificateError::Expired), Fault::Expired),
            (bad(CertificateError::NotValidYet), Fault::Early),
            (bad(CertificateError::NotValidForName), Fault::Name),
            (InvalidMessage::InvalidContentType.into(), Fault::Plain),
        ] {
            assert_eq!(Fault::told(&format!("https://a:1: {}", said(error))), Some(fault));
        }
        assert!(hint(Fault::Authority.words()).contains("--ca"));
        assert!(hint("https://a:1: the leader's disk has no room for more").contains("space"));
        assert_eq!(Fault::told(&said(TlsError::DecryptError)), None);
    }

    #[test]
    fn who_has_the_wrong_name_is_told_the_right_ones() {
        let bad = CertificateError::NotValidForNameContext {
            expected: "localhost".try_into().unwrap(),
            presented: vec![
                "UniformResourceIdentifier(\"holdfast://1/node/1\")".to_owned(),
                "DnsName(\"chat1.example.org\")".to_owned(),
                "IpAddress(10.0.0.1)".to_owned(),
            ],
        };
        let said = said(TlsError::InvalidCertificate(bad));
        let wanted = "its certificate does not have this name, but chat1.example.org, 10.0.0.1";
        assert_eq!(said, wanted);
    }

    #[test]
    fn waiting_is_of_use_while_a_node_may_do_better() {
        let (ours, theirs) = (Fault::Authority.words(), Fault::Expired.words());
        let down = "Connection refused (os error 111)";
        for all in [&[ours, ours][..], &[theirs, ours], &[theirs, theirs], &[down, ours]] {
            assert!(is_lasting(all), "{all:?}");
        }
        let outage = |all: &[&'static str]| outage(all.iter().copied());
        let start = "chat is down: start node 3";
        assert_eq!(outage(&[down, start]), Some(start));
        assert_eq!(outage(&[start, "the outcome is unknown"]), None, "that one may lead");
        assert_eq!(outage(&[down]), None);
        let election = "no leader confirmed itself in time";
        for all in [&[ours, election][..], &[down, theirs], &[down, down], &[]] {
            assert!(!is_lasting(all), "{all:?}");
        }
    }
}
