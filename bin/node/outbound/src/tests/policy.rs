//! The address policy as a pure function.

use std::net::IpAddr;

use super::allowing;
use crate::{
    Error, Options,
    Refusal::{self, HostNotListed, NotPublic, PlainHttp},
    Source, URL_BYTES_MAX,
    address::is_public,
    policy::{Policy, Scope, parse},
};

fn check(options: &Options, source: &Source, url: &str) -> Result<Scope, Refusal> {
    Policy::new(options).check(source, &parse(url).unwrap()).map_err(|error| {
        let Error::Refused { reason, .. } = error else { panic!("{url}: {error}") };
        reason
    })
}

fn addresses(list: &str) -> Vec<IpAddr> {
    list.split_whitespace().map(|address| address.parse().unwrap()).collect()
}

#[test]
fn special_purpose_ranges_are_not_public_even_inside_ipv6() {
    let special = "0.0.0.0 0.255.255.255 10.0.0.0 10.255.255.255 100.64.0.0 100.127.255.255 127.0.0.1 \
        127.255.255.255 169.254.0.0 169.254.255.255 172.16.0.0 172.31.255.255 192.0.0.1 192.0.2.1 192.88.99.1 \
        192.168.0.0 192.168.255.255 198.18.0.0 198.19.255.255 198.51.100.1 203.0.113.1 224.0.0.0 255.255.255.255 \
        :: ::1 fc00::1 fdff::1 fe80::1 fec0::1 ff02::1 100::1 2001:db8::1 3fff::1 \
        ::ffff:127.0.0.1 ::ffff:0:10.0.0.1 ::10.0.0.1 64:ff9b::10.0.0.1 64:ff9b:1::1 2002:7f00:1:: \
        2002:c0a8:101::1 2001:0:b00:1::f5ff:fffe";
    for address in addresses(special) {
        assert!(!is_public(address), "{address}");
    }
    let public = "9.255.255.255 11.0.0.0 100.63.255.255 100.128.0.0 126.255.255.255 128.0.0.0 169.253.255.255 \
        169.255.0.0 172.15.255.255 172.32.0.0 192.167.255.255 192.169.0.0 198.17.255.255 198.20.0.0 \
        223.255.255.255 2001:200::1 2a00::1 ::ffff:11.0.0.1 64:ff9b::11.0.0.1 2002:b00:1::1";
    for address in addresses(public) {
        assert!(is_public(address), "{address}");
    }
}

#[test]
fn every_spelling_of_a_private_host_is_refused() {
    let hosts = "127.0.0.1 127.0.0.1. 127.1 2130706433 0177.0.0.1 0x7f.0.0.1 0x7F000001 0 [::1] [::] \
        [::ffff:7f00:1] [::127.0.0.1] [64:ff9b::a00:1] localhost LOCALHOST. app.localhost";
    let proxied = Options { proxy: Some("http://proxy.test:3128".to_owned()), ..allowing(&[]) };
    for host in hosts.split_whitespace() {
        let url = format!("https://{host}:8443/");
        for options in [&allowing(&[]), &proxied] {
            assert_eq!(check(options, &Source::Admin, &url), Err(NotPublic), "{host}");
            assert_eq!(check(options, &Source::Operator, &url), Ok(Scope::Any), "{host}");
        }
    }
}

#[test]
fn the_allow_list_exempts_hosts_and_networks() {
    let options = allowing(&["10.1.0.0/16", "ci.test"]);
    for (url, expected) in [
        ("https://hooks.test/", Ok(Scope::Public)),
        ("https://11.0.0.1/", Ok(Scope::Public)),
        ("http://11.0.0.1/", Err(PlainHttp)),
        ("http://10.1.2.3/", Ok(Scope::Listed)),
        ("https://[::ffff:10.1.2.3]/", Ok(Scope::Public)),
        ("https://10.2.0.1/", Err(NotPublic)),
        ("http://CI.test./", Ok(Scope::Any)),
        ("http://sub.ci.test/", Ok(Scope::Listed)),
    ] {
        assert_eq!(check(&options, &Source::Admin, url), expected, "{url}");
    }
    assert_eq!(check(&allowing(&[]), &Source::Admin, "http://hooks.test/"), Err(PlainHttp));
    let loopback = allowing(&["127.0.0.1/32"]);
    assert_eq!(check(&loopback, &Source::Admin, "http://localhost/"), Ok(Scope::Listed));
}

#[test]
fn only_addresses_in_scope_remain_after_a_lookup() {
    let policy = Policy::new(&allowing(&["10.1.0.0/16"]));
    let filter = |scope, list| policy.filter(scope, addresses(list));
    let mixed = "10.2.0.1 11.0.0.1 ::1 10.1.0.1";
    assert_eq!(filter(Scope::Any, mixed), Ok(addresses(mixed)));
    assert_eq!(filter(Scope::Public, mixed), Ok(addresses("11.0.0.1 10.1.0.1")));
    assert_eq!(filter(Scope::Listed, mixed), Ok(addresses("10.1.0.1")));
    assert_eq!(filter(Scope::Public, "10.2.0.1 ::1"), Err(NotPublic));
    assert_eq!(filter(Scope::Listed, "11.0.0.1"), Err(PlainHttp));
}

#[test]
fn a_members_url_must_also_match_the_host_list() {
    let hosts = ["push.test", "*.Notify.test", "10.0.0.1"].map(str::to_owned);
    let member = Source::Member { hosts: hosts.into() };
    for (url, expected) in [
        ("https://push.test./a", Ok(Scope::Public)),
        ("https://a.b.notify.test/", Ok(Scope::Public)),
        ("https://notify.test/", Err(HostNotListed)),
        ("https://othernotify.test/", Err(HostNotListed)),
        ("https://push.test.other.test/push.test", Err(HostNotListed)),
        ("https://ci.test/", Err(HostNotListed)),
        ("http://push.test/", Err(PlainHttp)),
        ("https://10.0.0.1/", Err(NotPublic)),
    ] {
        assert_eq!(check(&allowing(&["ci.test"]), &member, url), expected, "{url}");
    }
}

#[test]
fn private_names_are_refused_behind_a_proxy() {
    let proxy = Some("http://proxy.test:3128".to_owned());
    let options = Options { proxy, ..allowing(&["10.0.0.0/8", "ci.internal"]) };
    for (url, expected) in [
        ("https://hooks.test/", Ok(Scope::Public)),
        ("http://hooks.test/", Err(PlainHttp)),
        ("https://wiki/", Err(NotPublic)),
        ("https://wiki.internal./", Err(NotPublic)),
        ("http://ci.internal/", Ok(Scope::Any)),
    ] {
        assert_eq!(check(&options, &Source::Admin, url), expected, "{url}");
    }
}

#[test]
fn invalid_urls_are_rejected_without_being_repeated() {
    let longest = format!("{:a<URL_BYTES_MAX$}", "https://hooks.test/secret");
    assert_eq!(parse(&longest).unwrap().as_str(), longest);
    for url in [
        &format!("{longest}a"),
        "/secret",
        "file:///secret",
        "secret:1",
        "https://user:secret@hooks.test/",
        "https://secret@127.0.0.1/",
        "https://hooks.test/secret with spaces",
        "https://hooks.test:99999/secret",
    ] {
        let message = parse(url).unwrap_err().to_string();
        assert!(message.starts_with("the URL is invalid: "), "{message}");
        assert!(!message.contains("secret"), "{message}");
    }
}
