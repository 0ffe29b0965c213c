//! The SMTP client. Each mail has a connection of its own, so one that fails affects no other.

use std::{error::Error as _, fmt, time::Duration};

use futures_util::{FutureExt, future::BoxFuture};
use lettre::transport::smtp::{
    self,
    authentication::{Credentials, Mechanism},
    client::{AsyncSmtpConnection, Certificate, TlsParameters},
    commands::{self, Data, Rcpt},
    extension::ClientId,
};
use tokio::time::timeout;

use crate::{address::Sender, mail::Mail};

/// Time allowed for connecting and logging in.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(20);
/// Time allowed for a mail after that. A relay may scan it before it responds.
const SEND_TIMEOUT: Duration = Duration::from_mins(1);
/// Time allowed for the goodbye, which changes nothing.
const QUIT_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum length of a failure's reason, in characters.
const REASON_CHARS_MAX: usize = 400;

/// The start of TLS.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Security {
    /// After the greeting. A relay that does not offer it is refused.
    StartTls,
    /// With the connection.
    Tls,
}

/// The address of the relay, and the sender.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Settings {
    /// The name or IP address, which the certificate must have.
    pub host: String,
    /// The port.
    pub port: u16,
    /// The start of TLS.
    pub security: Security,
    /// The sender.
    pub from: Sender,
}

/// The reach of a failure.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Fault {
    /// No mail can be sent for now.
    Relay,
    /// This mail cannot be sent for now.
    Mail,
    /// The recipient does not exist.
    Recipient,
}

/// The reason why a mail was not sent.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("{reason}; {fix}")]
pub struct Failure {
    /// Its reach.
    pub fault: Fault,
    /// The step that failed, the relay and its response, in printable ASCII.
    pub reason: String,
    /// The fix.
    pub fix: &'static str,
}

/// Something that accepts mails.
pub trait Transport: fmt::Debug + Send + Sync {
    /// Sends a mail. Without one, it only checks that it could.
    fn send<'a>(&'a self, mail: Option<&'a Mail>) -> BoxFuture<'a, Result<(), Failure>>;
}

/// An SMTP relay.
pub struct Relay {
    settings: Settings,
    tls: TlsParameters,
    credentials: Option<Credentials>,
}

/// Omits the credentials, so that they are never logged.
impl fmt::Debug for Relay {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.settings.fmt(to)
    }
}

impl Relay {
    /// Creates the client, without connecting. It trusts the system's roots, and those in the PEM text `ca`.
    ///
    /// # Errors
    /// `ca` has no valid certificate.
    pub fn new(
        settings: Settings,
        credentials: Option<(String, String)>,
        ca: Option<&[u8]>,
    ) -> Result<Self, String> {
        let mut tls = TlsParameters::builder(settings.host.clone());
        if let Some(pem) = ca {
            if !String::from_utf8_lossy(pem).contains("-----BEGIN CERTIFICATE-----") {
                return Err("it contains no certificate".to_owned());
            }
            tls = tls.add_root_certificate(
                Certificate::from_pem(pem).map_err(|error| error.to_string())?,
            );
        }
        let tls = tls.build_rustls().map_err(|error| error.to_string())?;
        Ok(Self { settings, tls, credentials: credentials.map(Credentials::from) })
    }

    async fn connect(&self) -> Result<AsyncSmtpConnection, Failure> {
        let Settings { host, port, security, from } = &self.settings;
        let name = ClientId::Domain(from.0.email.domain().to_owned());
        let failed = |error: smtp::Error| {
            let fix = if error.to_string().contains("certificate") {
                "check email.host, or add the relay's authority as email.ca"
            } else {
                "check email.host, email.port and email.security, and that this host may use that port"
            };
            self.failure(Fault::Relay, "cannot connect to", &error, fix)
        };
        let wrapper = (*security == Security::Tls).then(|| self.tls.clone());
        let connecting =
            AsyncSmtpConnection::connect_tokio1((host.as_str(), *port), None, &name, wrapper, None);
        let mut connection = connecting.await.map_err(failed)?;
        if *security == Security::StartTls {
            connection.starttls(self.tls.clone(), &name).await.map_err(failed)?;
        }
        if let Some(credentials) = &self.credentials {
            let login = connection.auth(&[Mechanism::Plain, Mechanism::Login], credentials).await;
            login.map_err(|error| {
                self.failure(
                    Fault::Relay,
                    "cannot log in at",
                    &error,
                    "check email.credentials_file",
                )
            })?;
        }
        let sender =
            connection.command(commands::Mail::new(Some(from.0.email.clone()), Vec::new())).await;
        let fix = "check email.from and email.credentials_file";
        sender.map_err(|error| {
            self.failure(Fault::Relay, "the sender was refused by", &error, fix)
        })?;
        Ok(connection)
    }

    async fn transfer(
        &self,
        connection: &mut AsyncSmtpConnection,
        mail: &Mail,
    ) -> Result<(), Failure> {
        let fix = "see the relay's log";
        let bytes = mail.format(&self.settings.from);
        let bytes = bytes
            .map_err(|error| self.failure(Fault::Mail, "cannot write a mail for", &error, fix))?;
        connection.command(Rcpt::new(mail.to.0.clone(), Vec::new())).await.map_err(|error| {
            let status = error.status().map(u16::from);
            let (fault, fix) = if is_unknown_recipient(
                status,
                &error.source().map_or_else(String::new, ToString::to_string),
            ) {
                (Fault::Recipient, "check the address")
            } else {
                (Fault::Mail, "check that the relay accepts mail from this host to other domains")
            };
            self.failure(fault, "the recipient was refused by", &error, fix)
        })?;
        let refused = |error| self.failure(Fault::Mail, "a mail was refused by", &error, fix);
        connection.command(Data).await.map_err(refused)?;
        connection.message(&bytes).await.map(drop).map_err(refused)
    }

    fn failure(
        &self,
        fault: Fault,
        step: &str,
        error: &dyn fmt::Display,
        fix: &'static str,
    ) -> Failure {
        // `lettre` prefixes this at each level. A response often repeats the recipient.
        let error = error.to_string().replace("Connection error: ", "");
        let words: Vec<_> = error
            .split_whitespace()
            .map(|word| if word.contains('@') { "[address]" } else { word })
            .collect();
        let reason =
            format!("{step} {}:{}: {}", self.settings.host, self.settings.port, words.join(" "));
        let printable = reason
            .chars()
            .take(REASON_CHARS_MAX)
            .map(|c| if c == ' ' || c.is_ascii_graphic() { c } else { '?' });
        Failure { fault, reason: printable.collect(), fix }
    }

    fn timed_out(&self, fault: Fault) -> Failure {
        let fix = "check email.port and email.security; some providers block outgoing mail ports";
        self.failure(fault, "no response from", &"timed out", fix)
    }
}

impl Transport for Relay {
    fn send<'a>(&'a self, mail: Option<&'a Mail>) -> BoxFuture<'a, Result<(), Failure>> {
        async move {
            let connection = timeout(CONNECT_TIMEOUT, self.connect()).await;
            let mut connection = connection.map_err(|_elapsed| self.timed_out(Fault::Relay))??;
            let result = match mail {
                Some(mail) => timeout(SEND_TIMEOUT, self.transfer(&mut connection, mail)).await,
                None => Ok(Ok(())),
            };
            drop(timeout(QUIT_TIMEOUT, connection.quit()).await);
            result.map_err(|_elapsed| self.timed_out(Fault::Mail))?
        }
        .boxed()
    }
}

/// Whether the response to a recipient is about that address. Relays also answer a missing login or a forbidden sender
/// there, with an enhanced status of class 7 or the word "relay". Such a mail must wait until the operator fixes that.
fn is_unknown_recipient(status: Option<u16>, text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    matches!(status, Some(501 | 550 | 551 | 553))
        && (text.contains("5.1.")
            || !["5.7.", "relay", "auth"].iter().any(|word| text.contains(word)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_wrong_address_ends_the_attempts() {
        for (status, text, is_final) in [
            (550, "5.1.1 User unknown in relay recipient table", true),
            (550, "Unrouteable address", true),
            (550, "relay not permitted", false),
            (553, "5.7.1 Sender address rejected: not owned by user", false),
            (554, "5.7.1 Relay access denied", false),
            (451, "4.3.0 Try again", false),
        ] {
            assert_eq!(is_unknown_recipient(Some(status), text), is_final, "{text}");
        }
    }
}
