//! The client against a scripted relay on loopback.

use std::{
    io::{BufRead as _, BufReader, Write as _},
    net::TcpListener,
    sync::{Arc, Mutex},
    thread,
};

use super::*;
use crate::Address;

/// The number of `MAIL` commands on each connection.
type Counts = Arc<Mutex<Vec<usize>>>;

/// Starts a relay that serves one connection at a time. `script` gets the `MAIL` command and the current command, which
/// is `.` after the content, and may replace the positive response.
fn relay(script: impl Fn(&str, &str) -> Option<&'static str> + Send + 'static) -> (Relay, Counts) {
    let host = "127.0.0.1".to_owned();
    let identity = rcgen::generate_simple_self_signed([host.clone()]).unwrap();
    let key = identity.signing_key.serialize_der().try_into().unwrap();
    let config = rustls::ServerConfig::builder_with_provider(tls_common::crypto_provider().into());
    let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
    let config = Arc::new(config.with_single_cert(vec![identity.cert.der().clone()], key).unwrap());
    let (listener, counts) = (TcpListener::bind("127.0.0.1:0").unwrap(), Counts::default());
    let (port, shared) = (listener.local_addr().unwrap().port(), Arc::clone(&counts));
    thread::spawn(move || {
        for socket in listener.incoming().take(8) {
            shared.lock().unwrap().push(0);
            let session = rustls::ServerConnection::new(Arc::clone(&config)).unwrap();
            let mut stream = BufReader::new(rustls::StreamOwned::new(session, socket.unwrap()));
            let (mut response, mut sender) = ("220 ready", String::new());
            while stream.get_mut().write_all(format!("{response}\r\n").as_bytes()).is_ok() {
                let mut lines = (&mut stream).lines().map_while(Result::ok);
                let is_content = response.starts_with("354");
                let Some(line) = lines.find(|it| !is_content || it == ".") else { break };
                if line.starts_with("MAIL") {
                    *shared.lock().unwrap().last_mut().unwrap() += 1;
                    sender.clone_from(&line);
                }
                let positive = if line == "DATA" { "354 go on" } else { "250 ok" };
                response = script(&sender, &line).unwrap_or(positive);
            }
        }
    });
    let from = Sender("chat@example.org".parse().unwrap());
    let settings = Settings { host, port, security: Security::Tls, from };
    (Relay::new(settings, None, Some(identity.cert.pem().as_bytes())).unwrap(), counts)
}

fn mail() -> Mail {
    let [subject, text, id] = ["subject", "text", "1"].map(str::to_owned);
    let to = Address::parse("ann@example.org").unwrap();
    Mail { to, subject, text, id, time_us: 0, unsubscribe: None }
}

#[tokio::test]
async fn only_the_step_and_the_codes_decide_the_reach_of_a_failure() {
    for (step, response, expected) in [
        ("MAIL", "550 5.1.1 Unknown", Fault::Relay),
        ("MAIL", "450 4.7.1 Too much mail", Fault::Relay),
        ("RCPT", "550 5.1.1 Unknown, says the sender's relay", Fault::Recipient),
        ("RCPT", "556 5.1.10 Domain does not accept mail", Fault::Recipient),
        ("RCPT", "550 Unrouteable address", Fault::Rejected),
        ("RCPT", "550 5.1.0 Sender address rejected", Fault::Rejected),
        ("RCPT", "450 4.1.1 Recipient address rejected: unverified address", Fault::Mail),
        (".", "554 5.2.2 mailbox full; STOREDRV.Submission.Exception", Fault::Rejected),
        (".", "550 5.1.1 Unknown", Fault::Rejected),
        (".", "454 Throttling failure", Fault::Mail),
    ] {
        let (relay, _) = relay(move |_, line| line.starts_with(step).then_some(response));
        let failure = relay.transfer(&mail()).await.unwrap_err();
        assert_eq!(failure.fault, expected, "{failure}");
        assert!(failure.reason.ends_with(response.split_once(' ').unwrap().1), "{failure}");
        assert!(step == "MAIL" || !failure.fix.contains("email.from"), "{failure}");
    }
}

#[tokio::test]
async fn a_connection_ends_after_ten_mails_or_an_unexplained_failure() {
    for (response, mails, expected) in [
        (None, 21, &[10, 10, 1][..]),
        (Some("550 5.1.1 Unknown"), 11, &[10, 1]),
        (Some("452 4.5.3 Enough"), 2, &[1, 1]),
    ] {
        let (relay, counts) = relay(move |_, line| response.filter(|_| line.starts_with("RCPT")));
        for _mail in 0..mails {
            assert_eq!(relay.transfer(&mail()).await.is_ok(), response.is_none());
        }
        assert_eq!(*counts.lock().unwrap(), expected);
    }
}

#[tokio::test]
async fn the_check_fails_only_if_the_response_depends_on_the_sender() {
    for (with_sender, without, passes) in [
        ("550 5.1.0 Sender address rejected", "550 5.1.1 Unknown", false),
        ("550 Sender verify failed", "250 ok", false),
        ("550 5.4.1 Access denied, id 1", "550 5.4.1 Access denied, id 2", true),
        ("550 5.1.1 Unknown", "554 5.7.1 No bounces", true),
    ] {
        let (relay, _) = relay(move |sender, line| {
            line.starts_with("RCPT")
                .then(|| if sender.contains("<>") { without } else { with_sender })
        });
        assert_eq!(relay.check().await.is_ok(), passes, "{with_sender}");
    }
}
