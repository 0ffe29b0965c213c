//! The client against a scripted server. `tests/external/ldap.rs` has the tests against real ones.

use std::{
    assert_matches,
    sync::{Arc, Mutex},
};

use proptest::{collection::vec, prelude::any, proptest};
use rustls::{ServerConfig, pki_types::PrivateKeyDer};
use tokio::{io::AsyncWriteExt as _, net::TcpListener};
use tokio_rustls::TlsAcceptor;

use super::*;
use crate::guard::{DEPTH_MAX, MESSAGE_BYTES_MAX, MESSAGES_MAX, Stream, check_depth, read_message};

const INTEGER: u8 = 0x02;
const ENUMERATED: u8 = 0x0a;
const SEQUENCE: u8 = 0x30;
const SET: u8 = 0x31;
const BIND_REQUEST: u8 = 0x60;
const BIND_RESPONSE: u8 = 0x61;
const SEARCH_REQUEST: u8 = 0x63;
const SEARCH_ENTRY: u8 = 0x64;
const SEARCH_DONE: u8 = 0x65;
const SEARCH_REFERENCE: u8 = 0x73;
const EXTENDED_REQUEST: u8 = 0x77;
const EXTENDED_RESPONSE: u8 = 0x78;
/// Each operation has its own client, which counts from 1.
const SEARCH_ID: u8 = 1;

fn element(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let content = parts.concat();
    let length = match u32::try_from(content.len()).unwrap().to_be_bytes() {
        [0, 0, 0, short @ ..0x80] => vec![short],
        long => [&[0x84][..], &long].concat(),
    };
    [vec![tag], length, content].concat()
}

fn string(value: impl AsRef<[u8]>) -> Vec<u8> {
    element(0x04, &[value.as_ref()])
}

fn message(id: u8, tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    element(SEQUENCE, &[&[INTEGER, 1, id], &element(tag, parts)])
}

fn result(id: u8, tag: u8, code: u8) -> Vec<u8> {
    message(id, tag, &[&[ENUMERATED, 1, code], &string(""), &string("a\x1b\nreason")])
}

fn attribute(name: &str, values: &[&[u8]]) -> Vec<u8> {
    let values: Vec<u8> = values.iter().flat_map(string).collect();
    element(SEQUENCE, &[&string(name), &element(SET, &[&values])])
}

fn ann_with(name: &str, values: &[&[u8]]) -> Vec<u8> {
    let all = [attribute("uid", &[b"ann"]), attribute("id", &[b"1"]), attribute(name, values)];
    message(SEARCH_ID, SEARCH_ENTRY, &[&string("uid=ann"), &element(SEQUENCE, &[&all.concat()])])
}

fn entry(dn: &str, ids: &[&[u8]]) -> Vec<u8> {
    let all = [attribute("UID", &[b"ann"]), attribute("id", ids), attribute("cn", &[b"Ann"])];
    message(SEARCH_ID, SEARCH_ENTRY, &[&string(dn), &element(SEQUENCE, &[&all.concat()])])
}

fn ann() -> Vec<u8> {
    entry("uid=ann", &[b"\xff\0"])
}

fn found(entries: &[Vec<u8>]) -> Vec<u8> {
    [entries.concat(), result(SEARCH_ID, SEARCH_DONE, 0)].concat()
}

/// A server that sends fixed bytes for each search, and accepts the password `right`. It has no `StartTLS`.
#[derive(Clone)]
struct Scripted {
    url: String,
    /// The content of each request.
    requests: Arc<Mutex<Vec<Vec<u8>>>>,
}

impl Scripted {
    async fn start(response: Vec<u8>, tls: Option<TlsAcceptor>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let scheme = if tls.is_some() { "ldaps" } else { "ldap" };
        let url = format!("{scheme}://{}", listener.local_addr().unwrap());
        let server = Self { url, requests: Arc::default() };
        let copy = server.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let stream: Box<dyn Stream> = match &tls {
                    None => Box::new(stream),
                    Some(tls) => match Box::pin(tls.accept(stream)).await {
                        Ok(stream) => Box::new(stream),
                        Err(_) => continue,
                    },
                };
                let (copy, response) = (copy.clone(), response.clone());
                tokio::spawn(async move { copy.serve(stream, &response).await });
            }
        });
        server
    }

    async fn serve(&self, mut stream: Box<dyn Stream>, to_search: &[u8]) {
        while let Ok(request) = read_message(&mut *stream).await {
            let header = 2 + usize::from(request[1].saturating_sub(0x80));
            let [INTEGER, 1, id, tag, ref content @ ..] = request[header..] else { return };
            self.requests.lock().unwrap().push(content.to_vec());
            let response = match tag {
                BIND_REQUEST if content.ends_with(b"right") => result(id, BIND_RESPONSE, 0),
                BIND_REQUEST if content.ends_with(b"busy") => result(id, BIND_RESPONSE, 51),
                BIND_REQUEST => result(id, BIND_RESPONSE, 49),
                EXTENDED_REQUEST => result(id, EXTENDED_RESPONSE, 2),
                SEARCH_REQUEST => to_search.to_vec(),
                _ => return,
            };
            if stream.write_all(&response).await.is_err() || tag == SEARCH_REQUEST {
                return drop(stream.shutdown().await);
            }
        }
    }

    fn count(&self, bytes: &[u8]) -> usize {
        let requests = self.requests.lock().unwrap();
        requests.iter().filter(|it| it.windows(bytes.len()).any(|part| part == bytes)).count()
    }
}

fn settings(urls: &[&str]) -> Settings {
    Settings {
        servers: urls.iter().map(|url| Server::parse(url).unwrap()).collect(),
        plaintext: true,
        bind_dn: "cn=service".to_owned(),
        base_dn: "dc=test".to_owned(),
        filter: Filter::parse("(a=b)").unwrap(),
        login_attribute: "uid".to_owned(),
        id_attribute: "id".to_owned(),
    }
}

/// Loading the system's certificates is slow, so the directories share a connector.
fn directory(urls: &[&str]) -> Directory {
    static TLS: std::sync::LazyLock<TlsConnector> =
        std::sync::LazyLock::new(|| tls::connector(None).unwrap());
    let directory = Directory::with_tls(settings(urls), "right".to_owned(), TLS.clone());
    Directory { timeout: Duration::from_mins(1), ..directory }
}

async fn lookup(response: Vec<u8>) -> Result<Lookup, Unavailable> {
    directory(&[&Scripted::start(response, None).await.url]).find("ann").await
}

#[tokio::test]
async fn only_one_complete_entry_is_a_person() {
    let referral = message(SEARCH_ID, SEARCH_REFERENCE, &[&string("ldap://elsewhere.invalid")]);
    let mut most = vec![referral.clone(); MESSAGES_MAX - 2];
    most.push(ann());
    let Ok(Lookup::One(person)) = lookup(found(&most)).await else { panic!("no entry") };
    assert_eq!((&person.id[..], person.display_name.as_deref()), (&b"\xff\0"[..], Some("Ann")));
    most.push(referral.clone());
    lookup(found(&most)).await.unwrap_err();
    for (response, expected) in [
        (found(&[referral]), Lookup::Missing),
        (found(&[ann(), ann()]), Lookup::Ambiguous),
        ([ann(), result(SEARCH_ID, SEARCH_DONE, 4)].concat(), Lookup::Ambiguous),
        (found(&[entry("", &[b"1"])]), Lookup::Incomplete),
        (found(&[entry("uid=ann", &[])]), Lookup::Incomplete),
        (found(&[entry("uid=ann", &[b""])]), Lookup::Incomplete),
        (found(&[entry("uid=ann", &[b"1", b"2"])]), Lookup::Incomplete),
        (found(&[entry("uid=ann", &[&[1; VALUE_BYTES_MAX + 1]])]), Lookup::Incomplete),
    ] {
        assert_eq!(lookup(response).await, Ok(expected));
    }
}

#[tokio::test]
async fn an_unusable_mail_address_is_left_out() {
    let longest = "a".repeat(MAIL_BYTES_MAX);
    for (values, expected) in [
        (&[&b" ann@a.test "[..], b"other@a.test"][..], Some("ann@a.test")),
        (&[longest.as_bytes()], Some(longest.as_str())),
        (&[&[b'a'; MAIL_BYTES_MAX + 1]], None),
        (&[], None),
        (&[b""], None),
        (&[b"\xff@a.test"], None),
    ] {
        let Ok(Lookup::One(person)) = lookup(found(&[ann_with("mail", values)])).await else {
            panic!("no entry with {values:?}")
        };
        assert_eq!(person.mail.as_deref(), expected);
    }
}

#[tokio::test]
async fn failed_and_malformed_responses_are_outages() {
    let failed = lookup(result(SEARCH_ID, SEARCH_DONE, 32)).await.unwrap_err().to_string();
    assert!(failed.ends_with("ldap.base_dn failed with result code 32 (areason)"), "{failed}");
    let nested = |depth| (0..depth).fold(Vec::new(), |inner, _| element(SEQUENCE, &[&inner]));
    let depths = [DEPTH_MAX, DEPTH_MAX + 1].map(|it| check_depth(&nested(it), DEPTH_MAX));
    assert_eq!(depths, [Some(()), None]);
    let of_size =
        |size: usize| message(SEARCH_ID, SEARCH_REFERENCE, &[&string(vec![b'a'; size - 15])]);
    assert_eq!(lookup(found(&[of_size(MESSAGE_BYTES_MAX)])).await, Ok(Lookup::Missing));
    let valid = found(&[ann()]);
    let truncated = (0..valid.len()).map(|length| valid[..length].to_vec());
    for response in truncated.chain([
        b"HTTP/1.1 400 Bad Request\r\n\r\n".to_vec(),
        vec![SEQUENCE, 0x80, 0, 0],
        vec![SEQUENCE, 0x84, 0xff, 0xff, 0xff, 0xff],
        found(&[of_size(MESSAGE_BYTES_MAX + 1)]),
        found(&[message(SEARCH_ID, SEARCH_ENTRY, &[&nested(5_000)])]),
        result(0, EXTENDED_RESPONSE, 52),
        result(SEARCH_ID + 1, SEARCH_DONE, 0),
        result(SEARCH_ID, BIND_RESPONSE, 0),
        message(SEARCH_ID, SEARCH_DONE, &[]),
    ]) {
        lookup(response).await.unwrap_err();
    }
    // A changed byte after the message id may leave the response valid, but never makes the entry disappear.
    for (position, bits) in (5..ann().len()).flat_map(|it| [(it, 0x01), (it, 0x80)]) {
        let mut changed = valid.clone();
        changed[position] ^= bits;
        assert_ne!(lookup(changed).await, Ok(Lookup::Missing), "byte {position}");
    }
}

#[tokio::test]
async fn a_name_is_sent_as_a_value_and_unusable_input_is_not_sent() {
    let server = Scripted::start(found(&[]), None).await;
    let directory = directory(&[&server.url]);
    let (name, password) = ("n".repeat(VALUE_BYTES_MAX), "p".repeat(PASSWORD_BYTES_MAX));
    for (name, password) in [
        ("ann", ""),
        ("ann", "\0"),
        ("ann", &format!("{password}p")),
        ("", "right"),
        ("ann\0x", "right"),
        (&format!("{name}n"), "right"),
    ] {
        assert_eq!(directory.authenticate(name, password).await, Ok(None));
    }
    assert!(server.requests.lock().unwrap().is_empty());
    for name in ["*)(uid=\\2a", &name] {
        assert_eq!(directory.authenticate(name, &password).await, Ok(None));
        let length = u16::try_from(name.len()).unwrap().to_be_bytes();
        let length = if length[0] == 0 { &length[1..] } else { &length };
        assert_eq!(server.count(&[length, name.as_bytes()].concat()), 1);
    }
}

#[tokio::test]
async fn failed_binds_are_limited_per_entry_whatever_name_finds_it() {
    let server = Scripted::start(found(&[ann()]), None).await;
    let directory = directory(&[&server.url]);
    for _ in 0..=FAILED_BINDS_MAX {
        assert!(directory.authenticate("ann", "right").await.unwrap().is_some());
    }
    let busy = directory.authenticate("ann", "busy").await.unwrap_err().to_string();
    assert!(busy.ends_with("a person's bind failed with result code 51"), "{busy}");
    for name in ["ann", "Ann", "ANN", "ann ", "aNn", "anN"] {
        assert_eq!(directory.authenticate(name, "wrong").await, Ok(None));
    }
    assert_eq!(server.count(b"wrong"), FAILED_BINDS_MAX - 1);
    assert_eq!(directory.authenticate("ann", "right").await, Ok(None));
}

#[tokio::test]
async fn a_success_clears_the_failed_binds() {
    let directory = directory(&[&Scripted::start(found(&[ann()]), None).await.url]);
    for _ in 0..3 {
        for _ in 1..FAILED_BINDS_MAX {
            assert_eq!(directory.authenticate("ann", "wrong").await, Ok(None));
        }
        assert!(directory.authenticate("ann", "right").await.unwrap().is_some());
    }
}

#[tokio::test]
async fn refused_binds_of_the_search_account_are_limited() {
    let server = Scripted::start(found(&[ann()]), None).await;
    let mut directory = directory(&[&server.url]);
    // Neither an outage nor refusals before a success count.
    for (password, count) in [("busy", FAILED_BINDS_MAX), ("typo", FAILED_BINDS_MAX - 1)] {
        directory.bind_password = password.to_owned();
        for _ in 0..count {
            directory.find("ann").await.unwrap_err();
        }
        directory.bind_password = "right".to_owned();
        directory.find("ann").await.unwrap();
    }
    directory.bind_password = "wrong".to_owned();
    futures_util::future::join_all((0..16).map(|_| directory.find_id(b"1"))).await;
    let error = directory.probe(&directory.settings.servers[0]).await.unwrap_err();
    assert!(error.contains("paused for 15 min"), "{error}");
    assert_eq!(server.count(b"wrong"), FAILED_BINDS_MAX);
}

#[tokio::test]
async fn an_account_expires_only_at_a_past_time() {
    let expiring = |ticks: &str| found(&[ann_with("accountExpires", &[ticks.as_bytes()])]);
    // The third is in the year 3000.
    for never in ["0", "9223372036854775807", "441481536000000000", "-1", "soon"] {
        assert_matches!(lookup(expiring(never)).await, Ok(Lookup::One(_)), "{never}");
    }
    assert_eq!(lookup(expiring("1")).await, Ok(Lookup::Expired { at_s: 0 }));
    let directory = directory(&[&Scripted::start(expiring("132223104000000000"), None).await.url]);
    assert_eq!(directory.find_id(b"1").await, Ok(Lookup::Expired { at_s: 1_577_836_800 }));
    assert_eq!(directory.authenticate("ann", "right").await, Ok(None));
    directory.probe(&directory.settings.servers[0]).await.unwrap();
}

#[tokio::test]
async fn an_account_is_disabled_by_an_administrator_and_not_by_a_lockout() {
    for (attribute, disabled, enabled) in [
        ("userAccountControl", ["514", "66050"], ["512", "528", "no"]),
        ("nsAccountLock", ["true", "TRUE"], ["false", "FALSE", ""]),
        (
            "pwdAccountLockedTime",
            ["000001010000Z", "00000101000000Z"],
            ["20200101000000Z", "0", ""],
        ),
    ] {
        let with = |value: &str| found(&[ann_with(&attribute.to_lowercase(), &[value.as_bytes()])]);
        for value in enabled {
            assert_matches!(lookup(with(value)).await, Ok(Lookup::One(_)), "{attribute}: {value}");
        }
        for value in disabled {
            let server = Scripted::start(with(value), None).await;
            let directory = directory(&[&server.url]);
            assert_eq!(directory.find_id(b"1").await, Ok(Lookup::Disabled { attribute }));
            assert_eq!(server.count(attribute.as_bytes()), 1, "it is requested by name");
            assert_eq!(directory.authenticate("ann", "right").await, Ok(None));
        }
    }
}

#[tokio::test]
async fn servers_are_tried_from_the_last_that_worked() {
    let (broken, working) = (Vec::new(), found(&[]));
    let (broken, working) =
        (Scripted::start(broken, None).await, Scripted::start(working, None).await);
    let both = directory(&[&broken.url, &working.url]);
    for _ in 0..3 {
        assert_eq!(both.find_id(b"1").await, Ok(Lookup::Missing));
    }
    assert_eq!((broken.count(b"dc=test"), working.count(b"dc=test")), (1, 3));

    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("ldap://{}", silent.local_addr().unwrap());
    let hanging = Directory { timeout: Duration::from_millis(10), ..directory(&[&url, &url]) };
    let expected = format!("{url}: no response in time; {url}: no response in time");
    assert_eq!(hanging.find("ann").await, Err(Unavailable(expected)));
}

#[tokio::test]
async fn no_password_is_sent_without_starttls() {
    let server = Scripted::start(found(&[ann()]), None).await;
    let mut directory = directory(&[&server.url]);
    directory.settings.plaintext = false;
    let error = directory.authenticate("ann", "right").await.unwrap_err().to_string();
    assert!(error.contains("StartTLS failed"), "{error}");
    assert_eq!(server.count(b"right"), 0);
}

#[tokio::test]
async fn a_certificate_needs_the_hosts_name_unless_it_is_listed() {
    let mut authority = rcgen::CertificateParams::default();
    authority.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    authority.distinguished_name.push(rcgen::DnType::CommonName, "authority");
    let authority_key = rcgen::KeyPair::generate().unwrap();
    let root = authority.self_signed(&authority_key).unwrap().pem();
    let issuer = rcgen::Issuer::new(authority, authority_key);
    for (name, is_issued_for_host) in [("127.0.0.1", true), ("other.test", false)] {
        let key = rcgen::KeyPair::generate().unwrap();
        let params = rcgen::CertificateParams::new([name.to_owned()]).unwrap();
        let certificate = params.signed_by(&key, &issuer).unwrap();
        let provider = Arc::new(tls_common::crypto_provider());
        let builder = ServerConfig::builder_with_provider(provider);
        let builder = builder.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
        let key = PrivateKeyDer::Pkcs8(key.serialize_der().into());
        let config = builder.with_single_cert(vec![certificate.der().clone()], key).unwrap();
        let server = Scripted::start(found(&[]), Some(Arc::new(config).into())).await;
        let own = certificate.pem();
        for (ca, works) in [(None, false), (Some(&root), is_issued_for_host), (Some(&own), true)] {
            let tls = tls::connector(ca.map(String::as_bytes)).unwrap();
            let result = Directory { tls, ..directory(&[&server.url]) }.find("ann").await;
            assert_eq!(result.is_ok(), works, "{name}: {result:?}");
        }
    }
    assert!(tls::connector(Some(b"no certificate")).is_err_and(|it| it.contains("no PEM")));
}

#[test]
fn settings_are_parsed_whole() {
    for (url, port) in [("ldap://a.test", 389), ("ldaps://[::1]/", 636), ("ldap://10.0.0.1:7", 7)] {
        assert_eq!(Server::parse(url).unwrap().port, port);
    }
    for url in ["a.test", "https://a", "ldap://", "ldap://u@a", "ldap://a/dc=b", "ldap://a:0"] {
        assert_eq!(Server::parse(url), None, "{url}");
    }
    let nested = |depth: usize| format!("{}(a=b){}", "(!".repeat(depth - 1), ")".repeat(depth - 1));
    let long = |size: usize| format!("(a={})", "b".repeat(size - 4));
    for text in [nested(FILTER_TERMS_MAX), long(FILTER_BYTES_MAX)] {
        assert!(Filter::parse(&text).is_ok_and(|it| it.as_str() == text));
    }
    for text in [
        "",
        "a=b",
        "(a=b",
        "(a=b)(c=d)",
        &nested(FILTER_TERMS_MAX + 1),
        &long(FILTER_BYTES_MAX + 1),
    ] {
        assert_eq!(Filter::parse(text).ok(), None, "{text}");
    }
    let spaced = Filter::parse("\n( &\r\n\t(cn=a b) (! ( c=d ) )\n)\n").unwrap();
    assert_eq!(spaced.as_str(), "(&(cn=a b)(!(c=d )))");
    assert_eq!(Filter::parse("(&(a=b)(c = d))").unwrap_err(), "the term (c = d) is not valid");
    assert_eq!(["objectGUID", "", "a=b", "1a"].map(is_attribute), [true, false, false, false]);
}

proptest! {
    #[test]
    fn parsers_never_panic(bytes in vec(any::<u8>(), 0..64), filter in r"[()&|!=*:~<>\\a1.]{0,24}") {
        let _ = check_depth(&element(SEQUENCE, &[&bytes]), DEPTH_MAX);
        drop(Filter::parse(&filter));
    }
}
