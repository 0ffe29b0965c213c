//! A minimal line-based gateway with tab-separated requests. It proves that a client protocol can be added without
//! depending on HTTP.
//!
//! ```text
//! register NAME PASSWORD INVITE | login NAME PASSWORD    -> session TOKEN
//! resume TOKEN | logout | create CHANNEL | timeout MS   -> done
//! send REQUEST_ID TO TEXT                                -> sent SEQ
//! allocated                                              -> COUNT, of the whole program
//! follow CURSOR                                          -> INDEX CONVERSATION AUTHOR TEXT, indefinitely
//! any failure                                            -> refused CODE
//! ```

use std::{fs, io, net::IpAddr, path::PathBuf, time::Duration};

use chat::RequestId;
use engine::{
    config::Config,
    file_error::FileError,
    genesis::token_hash,
    service::{
        Caller, ClientEvent, Delivery, Draft, Gateway, GatewayError, NewChannel, RequestContext,
        Service, ServiceError,
    },
};
use futures_util::{
    FutureExt as _,
    future::{BoxFuture, pending},
};
use node::NodeError;
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, BufStream, Lines},
    net::{TcpListener, TcpStream},
    sync::watch,
    time::Instant,
};

use crate::crash::Allocations;

/// Default request timeout; the `timeout` request changes it.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum number of events per poll.
const EVENTS_MAX: usize = 64;

/// The gateway is enabled when the node's directory has a file named `line`. It writes its listening address to
/// that file.
#[derive(Debug)]
struct LineGateway {
    listener: std::net::TcpListener,
}

/// Returns the additional gateways of a node under test.
///
/// # Errors
/// When the gateway cannot bind a port or write its address.
pub fn gateways(config: &Config) -> Result<Vec<Box<dyn Gateway>>, NodeError> {
    let address_file = config.file.with_file_name("line");
    if !address_file.exists() {
        return Ok(Vec::new());
    }
    let listener = listen(&address_file).map_err(|source| {
        NodeError::from(FileError::Io { action: "serve lines by", path: address_file, source })
    })?;
    Ok(vec![Box::new(LineGateway { listener })])
}

fn listen(address_file: &PathBuf) -> io::Result<std::net::TcpListener> {
    let listener = std::net::TcpListener::bind("127.0.0.1:0")?;
    listener.set_nonblocking(true)?;
    fs::write(address_file, listener.local_addr()?.to_string())?;
    Ok(listener)
}

impl Gateway for LineGateway {
    fn serve(
        self: Box<Self>,
        service: Service,
        mut shutdown: watch::Receiver<bool>,
    ) -> BoxFuture<'static, Result<(), GatewayError>> {
        async move {
            let listener = TcpListener::from_std(self.listener)?;
            loop {
                let (stream, address) = tokio::select! {
                    accepted = listener.accept() => accepted?,
                    _ = shutdown.wait_for(|stop| *stop) => return Ok(()),
                };
                let call = service.request_context(Instant::now());
                let (caller, timeout) = (None, DEFAULT_TIMEOUT);
                let client =
                    Client { call, service: service.clone(), from: address.ip(), caller, timeout };
                tokio::spawn(client.serve(stream));
            }
        }
        .boxed()
    }
}

/// One connection.
struct Client {
    service: Service,
    call: RequestContext,
    from: IpAddr,
    caller: Option<Caller>,
    timeout: Duration,
}

impl Client {
    async fn serve(mut self, stream: TcpStream) -> io::Result<()> {
        let mut lines = BufReader::new(BufStream::new(stream)).lines();
        while let Some(line) = lines.next_line().await? {
            let words: Vec<&str> = line.split('\t').collect();
            self.call = self.service.request_context(Instant::now() + self.timeout);
            if let ["follow", cursor] = words[..] {
                return self.follow(cursor.parse().ok(), &mut lines).await;
            }
            let response = self.handle(&words).await;
            let response = response.unwrap_or_else(|error| format!("refused\t{}", error.code));
            write(&mut lines, &response).await?;
        }
        Ok(())
    }

    async fn handle(&mut self, words: &[&str]) -> Result<String, ServiceError> {
        let Self { call, from, .. } = self;
        let request = self.service.request_id()?;
        let opened = match *words {
            ["register", name, password, invite] => {
                let invite = Some(invite).filter(|invite| !invite.is_empty());
                call.register(request, *from, name, password.to_owned(), invite).await?
            }
            ["login", name, password] => call.log_in(request, *from, name, password, None).await?,
            ["resume", token] => {
                self.caller = Some(call.caller(token_hash(token)).await?);
                return Ok("done".to_owned());
            }
            ["allocated"] => return Ok(Allocations::count().to_string()),
            ["timeout", millis] => {
                self.timeout = Duration::from_millis(millis.parse().unwrap_or_default());
                return Ok("done".to_owned());
            }
            _ => return self.act(words, request).await,
        };
        self.caller = Some(call.caller(token_hash(&opened.token)).await?);
        Ok(format!("session\t{}", opened.token))
    }

    /// Handles the requests that need a session.
    async fn act(&self, words: &[&str], request: RequestId) -> Result<String, ServiceError> {
        let caller = self.caller.ok_or(chat::Rejection::SessionEnded)?;
        match *words {
            ["logout"] => self.call.end_session(caller, request, caller.session).await?,
            ["create", name] => {
                let channel = NewChannel { name, private: true, ..NewChannel::default() };
                self.call.create_channel(caller, request, channel).await?;
            }
            ["send", request, to, text] => {
                let (to, text) = (to.to_owned(), text.to_owned());
                let draft = Draft { to, text, ..Draft::default() };
                let sent = self.call.send(caller, RequestId::parse(request)?, &draft).await?;
                return Ok(format!("sent\t{}", sent.message.seq));
            }
            _ => return Err(chat::Rejection::Malformed.into()),
        }
        Ok("done".to_owned())
    }

    async fn follow(self, after: Option<u64>, lines: &mut Wire) -> io::Result<()> {
        let error_line = |error: ServiceError| format!("refused\t{}", error.code);
        let Some(caller) = self.caller else { return write(lines, "refused\tsession_ended").await };
        let mut following = match self.call.subscribe(caller, after).await {
            Ok(following) => following,
            Err(error) => return write(lines, &error_line(error)).await,
        };
        while let Ok(events) = following.next(EVENTS_MAX).await {
            let deliveries = match following.resolve(&events, |_| None::<String>).await {
                Ok(deliveries) => deliveries,
                Err(error) => return write(lines, &error_line(error)).await,
            };
            for (index, delivery) in deliveries {
                if let Delivery::ClientEvent { event: ClientEvent::Message(message), .. } = delivery
                {
                    let text = message.content.map(|content| content.text).unwrap_or_default();
                    let (conversation, author) = (message.conversation, message.author);
                    write(lines, &format!("{index}\t{conversation}\t{author}\t{text}")).await?;
                }
                following.written(index);
            }
            following.all_written();
        }
        // The subscriber lagged. This test protocol cannot report a gap.
        pending().await
    }
}

type Wire = Lines<BufReader<BufStream<TcpStream>>>;

async fn write(lines: &mut Wire, line: &str) -> io::Result<()> {
    let stream = lines.get_mut().get_mut();
    stream.write_all(format!("{line}\n").as_bytes()).await?;
    stream.flush().await
}
