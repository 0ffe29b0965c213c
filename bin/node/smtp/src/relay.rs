//! The SMTP client.

use std::{fmt, time::Duration};

use futures_util::{FutureExt, future::BoxFuture};
use lettre::transport::smtp::{
    self,
    authentication::{Credentials, Mechanism},
    client::{AsyncSmtpConnection, Certificate, TlsParameters, TlsParametersBuilder},
    commands::{self, Data, Rcpt, Rset},
    extension::ClientId,
};
use tokio::{task::spawn_blocking, time::timeout};

use crate::{
    address::Sender,
    mail::Mail,
    pool::{Pool, close},
    refusal::{Refusal, SENDER_REFUSED, Step},
};

/// Time allowed for connecting and logging in.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(20);
/// Time allowed for a mail after that. A relay may scan it before it responds.
const SEND_TIMEOUT: Duration = Duration::from_mins(1);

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
    /// The relay has reported a permanent error, which may be about this mail or about all.
    Rejected,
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
    tls: TlsParametersBuilder,
    credentials: Option<Credentials>,
    pool: Pool,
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
        tls.clone().build_rustls().map_err(|error| error.to_string())?;
        Ok(Self {
            settings,
            tls,
            credentials: credentials.map(Credentials::from),
            pool: Pool::default(),
        })
    }

    /// Reads the host's root certificates for each connection, because a node may run for longer than they last.
    async fn load_roots(&self) -> Result<TlsParameters, Failure> {
        let failed = |error: &dyn fmt::Display| {
            self.failure(Fault::Relay, "cannot set up TLS for", error, "check email.ca")
        };
        let builder = self.tls.clone();
        let built = spawn_blocking(move || builder.build_rustls()).await;
        built.map_err(|error| failed(&error))?.map_err(|error| failed(&error))
    }

    async fn connect(&self) -> Result<AsyncSmtpConnection, Failure> {
        let Settings { host, port, security, from } = &self.settings;
        let name = ClientId::Domain(from.0.email.domain().to_owned());
        let failed = |error: smtp::Error| {
            let fix = if error.to_string().contains("CaUsedAsEndEntity") {
                "the relay's certificate is marked as an authority: issue it with basicConstraints=CA:FALSE"
            } else if error.to_string().contains("certificate") {
                "check email.host, or add the relay's authority as email.ca"
            } else {
                "check email.host, email.port and email.security, and that this host may use that port"
            };
            self.failure(Fault::Relay, "cannot connect to", &error, fix)
        };
        let tls = self.load_roots().await?;
        let wrapper = (*security == Security::Tls).then(|| tls.clone());
        let connecting =
            AsyncSmtpConnection::connect_tokio1((host.as_str(), *port), None, &name, wrapper, None);
        let mut connection = connecting.await.map_err(failed)?;
        if *security == Security::StartTls {
            connection.starttls(tls, &name).await.map_err(failed)?;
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
        Ok(connection)
    }

    async fn transfer(&self, mail: &Mail) -> Result<(), Failure> {
        let bytes = mail.format(&self.settings.from).map_err(|error| {
            self.failure(Fault::Mail, "cannot write a mail for", &error, "check email.from")
        })?;
        let (mut connection, mails) = match self.pool.take().await {
            Some(idle) => idle,
            None => (self.connect_in_time().await?, 0),
        };
        let exchange = async {
            begin(&mut connection, Some(&self.settings.from.0.email), &mail.to.0).await?;
            let refused = |error| Refusal(Step::Content, error);
            connection.command(Data).await.map_err(refused)?;
            connection.message(&bytes).await.map(drop).map_err(refused)
        };
        let result = timeout(SEND_TIMEOUT, exchange)
            .await
            .map_err(|_elapsed| self.timed_out(Fault::Mail))?;
        match &result {
            Err(refusal) if refusal.codes().is_none() => drop(connection),
            // The cause may be a limit that ends only with the connection.
            Err(refusal) if refusal.meaning().0 != Fault::Recipient => close(connection).await,
            Ok(()) | Err(_) => self.pool.put(connection, mails + 1).await,
        }
        result.map_err(|it| self.refused(it.meaning(), &it))
    }

    /// Logs in, and checks the sender.
    async fn check(&self) -> Result<(), Failure> {
        let mut connection = self.connect_in_time().await?;
        let checked = timeout(CONNECT_TIMEOUT, self.check_sender(&mut connection)).await;
        close(connection).await;
        checked.map_err(|_elapsed| self.timed_out(Fault::Relay))?
    }

    /// Announces a mail to the sender itself, because most relays check the sender only at the recipient. The address
    /// need not receive mail, so a refusal there counts only if a mail without a sender gets another response.
    async fn check_sender(&self, connection: &mut AsyncSmtpConnection) -> Result<(), Failure> {
        let from = &self.settings.from.0.email;
        let Err(refusal) = begin(connection, Some(from), from).await else { return Ok(()) };
        if refusal.0 == Step::Sender {
            return Err(self.refused(refusal.meaning(), &refusal));
        }
        if refusal.meaning().0 == Fault::Recipient || connection.command(Rset).await.is_err() {
            return Ok(());
        }
        let differs = begin(connection, None, from).await.err().is_none_or(|it| {
            it.0 == Step::Recipient && it.codes().is_some() && it.codes() != refusal.codes()
        });
        if differs { Err(self.refused(SENDER_REFUSED, &refusal)) } else { Ok(()) }
    }

    async fn connect_in_time(&self) -> Result<AsyncSmtpConnection, Failure> {
        timeout(CONNECT_TIMEOUT, self.connect())
            .await
            .map_err(|_elapsed| self.timed_out(Fault::Relay))?
    }

    fn refused(&self, (fault, step, fix): (Fault, &str, &'static str), it: &Refusal) -> Failure {
        self.failure(fault, step, &it.1, fix)
    }

    fn failure(
        &self,
        fault: Fault,
        step: &str,
        error: &dyn fmt::Display,
        fix: &'static str,
    ) -> Failure {
        // `lettre` prefixes this at each level.
        let error = error.to_string().replace("Connection error: ", "");

        let reason = format!(
            "{step} {}:{}: {}",
            self.settings.host,
            self.settings.port,
            without_addresses(&error)
        );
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
        mail.map_or_else(|| self.check().boxed(), |mail| self.transfer(mail).boxed())
    }
}

/// Announces a mail.
async fn begin(
    connection: &mut AsyncSmtpConnection,
    from: Option<&lettre::Address>,
    to: &lettre::Address,
) -> Result<(), Refusal> {
    let sender = connection.command(commands::Mail::new(from.cloned(), Vec::new())).await;
    sender.map_err(|error| Refusal(Step::Sender, error))?;
    let recipient = connection.command(Rcpt::new(to.clone(), Vec::new())).await;
    recipient.map(drop).map_err(|error| Refusal(Step::Recipient, error))
}

/// A response often repeats the recipient.
fn without_addresses(text: &str) -> String {
    let words =
        text.split_whitespace().map(|word| if word.contains('@') { "[address]" } else { word });
    words.collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod mock_tests;

#[cfg(test)]
mod tests {
    use std::{env, fs, io::Write as _, net::TcpListener, process::Command, sync::Arc, thread};

    use super::*;

    #[tokio::test]
    async fn a_new_root_certificate_of_the_host_needs_no_restart() {
        // Only the environment selects the host's roots, so the test runs itself with a file of its own.
        let Some(roots) = env::var_os("HOLDFAST_TEST_ROOTS") else {
            let file = tempfile::NamedTempFile::new().unwrap();
            let mut child = Command::new(env::current_exe().unwrap());
            child.envs(["HOLDFAST_TEST_ROOTS", "SSL_CERT_FILE"].map(|name| (name, file.path())));
            let output = child.arg("a_new_root_certificate").output().unwrap();
            assert!(String::from_utf8_lossy(&output.stdout).contains(" 1 passed"), "{output:?}");
            return;
        };
        let host = "127.0.0.1".to_owned();
        let identity = rcgen::generate_simple_self_signed([host.clone()]).unwrap();
        let key = identity.signing_key.serialize_der().try_into().unwrap();
        let config =
            rustls::ServerConfig::builder_with_provider(tls_common::crypto_provider().into());
        let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
        let config =
            Arc::new(config.with_single_cert(vec![identity.cert.der().clone()], key).unwrap());
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        thread::spawn(move || {
            for socket in listener.incoming().take(2) {
                let session = rustls::ServerConnection::new(Arc::clone(&config)).unwrap();
                drop(
                    rustls::StreamOwned::new(session, socket.unwrap())
                        .write_all(b"554 greeting\r\n"),
                );
            }
        });
        let from = Sender("chat@example.org".parse().unwrap());
        let relay =
            Relay::new(Settings { host, port, security: Security::Tls, from }, None, None).unwrap();
        assert!(relay.check().await.unwrap_err().reason.contains("certificate"));
        fs::write(roots, identity.cert.pem()).unwrap();
        assert!(relay.check().await.unwrap_err().reason.contains("greeting"));
    }
}
