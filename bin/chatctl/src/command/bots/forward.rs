//! `bot forward`: posts the envelopes of a bot's socket to an app that receives Slack's requests over HTTP.
//!
//! Invariants:
//! - An event is acknowledged only when the app has accepted it, its retries are used up, or it is not selected.
//!   Until then the log keeps it, so this process needs no storage.
//! - A command or a click is posted at most once.
//! - The output contains no message text, secret or URL path.

mod queue;
mod receiver;
mod request;

use std::{env, time::Duration};

use clap::Args;
use futures_util::{StreamExt as _, stream::FuturesUnordered};
use reqwest::{StatusCode, Url};
use serde_json::{Value, json};
use tokio::{
    signal::unix::{Signal, SignalKind, signal},
    time::{Instant, sleep, sleep_until},
};

use self::{
    queue::{Attempt, Queue, Verdict},
    receiver::{Outcome, Receiver, Verification},
    request::{EVENTS, Kind, Mapping},
};
use crate::{ClientError, Envelope, SocketMode, app::App, output::visible_line, outside};

pub(super) const HELP: &str = "\
Examples:
  chatctl bot forward http://127.0.0.1:3000/slack/events
  chatctl bot forward http://127.0.0.1:3000/events --events app_mention,message.im

HOLDFAST_TOKEN must be the bot's token, and SLACK_SIGNING_SECRET the app's signing secret.
If SLACK_VERIFICATION_TOKEN is set, each request has it as `token`.";

/// The pause before another attempt to reach the app or a node.
const RECONNECT_PAUSE: Duration = Duration::from_millis(500);

#[derive(Args, Debug)]
pub(crate) struct ForwardArgs {
    /// The app's request URL
    #[arg(value_parser = app_url)]
    url: Box<Url>,
    /// Post slash commands to this URL instead
    #[arg(long, value_name = "URL", value_parser = app_url)]
    commands: Option<Box<Url>>,
    /// Post button clicks to this URL instead
    #[arg(long, value_name = "URL", value_parser = app_url)]
    actions: Option<Box<Url>>,
    /// Post only these events, separated by commas
    #[arg(long, value_name = "EVENTS", value_delimiter = ',', value_parser = EVENTS)]
    events: Vec<String>,
}

/// The box keeps the enum of all commands small.
fn app_url(text: &str) -> Result<Box<Url>, &'static str> {
    let url = Url::parse(text).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
    url.map(Box::new).ok_or("write a URL such as http://127.0.0.1:3000/slack/events")
}

/// The reason why a socket is given up.
enum End {
    Stopped,
    AppDown,
    SignatureRefused,
    SocketLost(ClientError),
}

struct Forwarder<'a> {
    app: &'a App,
    mapping: Mapping,
    receiver: &'a Receiver,
    queue: Queue,
    has_connected: bool,
}

pub(super) async fn run(app: &App, args: ForwardArgs) -> Result<(), ClientError> {
    if !app.uses_api_token {
        return Err(ClientError::usage_hint(
            "HOLDFAST_TOKEN is not set",
            "set it to the bot's token, which `chatctl token create --bot NAME --slack` prints",
        ));
    }
    let secret = variable("SLACK_SIGNING_SECRET")?.ok_or_else(|| {
        let hint = "set it to the same random text here and for the app";
        ClientError::usage_hint("SLACK_SIGNING_SECRET is not set", hint)
    })?;
    let ForwardArgs { url, commands, actions, events } = args;
    let [commands, actions] = [commands, actions].map(|it| *it.unwrap_or_else(|| url.clone()));
    let is_exposed = |url: &&Url| url.scheme() == "http" && !outside::is_loopback(url);
    if let Some(url) = [&*url, &commands, &actions].into_iter().find(is_exposed) {
        let origin = url.origin().ascii_serialization();
        app.output.note(&format!("warning: messages to {origin} are not encrypted"));
    }
    let mapping = Mapping { events, token: variable("SLACK_VERIFICATION_TOKEN")? };
    let receiver = &Receiver::new(*url, commands, actions, &secret, mapping.token.clone())?;
    let mut forwarder =
        Forwarder { app, mapping, receiver, queue: Queue::default(), has_connected: false };
    let (mut stop, mut pause) = (StopSignals::new()?, Duration::ZERO);
    loop {
        let mut socket = tokio::select! {
            socket = Box::pin(forwarder.connect(pause)) => socket?,
            () = stop.received() => return Ok(()),
        };
        let (to, from) = (receiver.origin(), socket.endpoint());
        app.output.note(&format!("forwarding from {from} to {to}; press Ctrl-C to stop"));
        match forwarder.serve(&mut socket, &mut stop).await? {
            End::Stopped => {
                socket.close().await;
                return Ok(());
            }
            End::SignatureRefused => {
                socket.close().await;
                return Err(signature_refused());
            }
            End::AppDown => socket.close().await,
            End::SocketLost(error) => app.output.note(&format!("reconnecting: {}", detail(&error))),
        }
        // The next socket sends these again, except those that the bot may no longer read.
        forwarder.queue.clear();
        (forwarder.has_connected, pause) = (true, RECONNECT_PAUSE);
    }
}

impl Forwarder<'_> {
    /// Waits until the app passes the verification, and then opens a socket. Unreachable nodes are an error only at the start.
    async fn connect(&self, mut pause: Duration) -> Result<SocketMode, ClientError> {
        let mut reported = String::new();
        loop {
            sleep(pause).await;
            pause = RECONNECT_PAUSE;
            let verification = self.receiver.verify().await;
            let is_first_try = !self.has_connected && reported.is_empty();
            if is_first_try && !matches!(verification, Verification::Passed { .. }) {
                // A bot's events wait only once it has had a socket.
                self.app.client()?.open_socket_mode().await?.close().await;
            }
            let problem = match verification {
                Verification::SignatureRefused => return Err(signature_refused()),
                Verification::Failed(reason) => {
                    format!("the app at {}: {}", self.receiver.origin(), visible_line(&reason))
                }
                Verification::Passed { .. } => match self.app.client()?.open_socket_mode().await {
                    Err(error @ ClientError::Unavailable { .. }) if self.has_connected => {
                        format!("a node: {}", detail(&error))
                    }
                    opened => return opened,
                },
            };
            if problem != reported {
                self.app.output.note(&format!("waiting for {problem}"));
                reported = problem;
            }
        }
    }

    /// Forwards envelopes until there is a reason to end, and then finishes the requests that are in flight.
    async fn serve(
        &mut self,
        socket: &mut SocketMode,
        stop: &mut StopSignals,
    ) -> Result<End, ClientError> {
        let (mut in_flight, mut end) = (FuturesUnordered::new(), None);
        loop {
            let now = Instant::now();
            while end.is_none()
                && let Some(attempt) = self.queue.start(now)
            {
                let receiver = self.receiver;
                in_flight.push(async move { (receiver.post(&attempt).await, attempt) });
            }
            if let Some(end) = end.take_if(|_| in_flight.is_empty()) {
                return Ok(end);
            }
            let retry = self.queue.next_retry(now);
            let acknowledgement = tokio::select! {
                envelope = socket.next(), if end.is_none() && self.queue.has_room() => match envelope {
                    Ok(envelope) => self.admit(envelope),
                    Err(error) => {
                        end = Some(End::SocketLost(error));
                        None
                    }
                },
                Some((outcome, attempt)) = in_flight.next() => {
                    if attempt.request.kind == Kind::Event && outcome.is_app_down() {
                        end.get_or_insert(End::AppDown);
                    } else if outcome.status() == Some(StatusCode::UNAUTHORIZED) {
                        end.get_or_insert(End::SignatureRefused);
                    }
                    self.finish(&attempt, outcome)?
                }
                () = sleep_until(retry.unwrap_or(now)), if retry.is_some() => None,
                () = stop.received() => {
                    end = Some(End::Stopped);
                    None
                }
            };
            if let Some((id, reply)) = acknowledgement
                && !matches!(end, Some(End::SocketLost(_)))
                && let Err(error) = socket.acknowledge(&id, &reply).await
            {
                end.get_or_insert(End::SocketLost(error));
            }
        }
    }

    /// Queues an envelope. Returns its acknowledgement if the app does not need it.
    fn admit(&mut self, envelope: Envelope) -> Option<(String, Value)> {
        let id = envelope.id.clone();
        let request = self.mapping.request(envelope);
        let is_queued = request.is_some_and(|request| self.queue.push(request, Instant::now()));
        (!is_queued).then_some((id, Value::Null))
    }

    /// Records and prints the outcome of a request. Returns its acknowledgement, if it gets one now.
    fn finish(
        &mut self,
        attempt: &Attempt,
        outcome: Outcome,
    ) -> Result<Option<(String, Value)>, ClientError> {
        let verdict = self.queue.finish(attempt, &outcome, Instant::now());
        let (object, text) = report(attempt, &outcome, verdict);
        self.app.output.done(&object, &text)?;
        let is_acknowledged = match verdict {
            Verdict::Accepted => true,
            // Without an acknowledgement, the node tells the user that the bot did not answer.
            Verdict::Dropped => attempt.request.kind == Kind::Event,
            Verdict::Pending => false,
        };
        Ok(is_acknowledged.then(|| (attempt.request.id.clone(), outcome.into_reply())))
    }
}

/// Describes one request, as JSON and as text.
fn report(attempt: &Attempt, outcome: &Outcome, verdict: Verdict) -> (Value, String) {
    let (request, problem) = (&attempt.request, outcome.problem());
    let status = outcome.status().map(|status| status.as_u16());
    let object = json!({
        "id": request.id, "kind": request.kind, "name": request.name, "result": verdict,
        "retry": attempt.retry.map_or(0, |retry| retry.number), "status": status, "problem": problem,
    });
    let details = status.map(|status| format!("HTTP {status}")).into_iter();
    let details: Vec<_> = details.chain(problem.map(str::to_owned)).collect();
    let result = match verdict {
        Verdict::Accepted => "accepted",
        Verdict::Pending => "will be retried",
        Verdict::Dropped => "dropped",
    };
    let text = format!("{} {} {result}: {}", request.id, request.name, details.join("; "));
    (object, visible_line(&text))
}

fn signature_refused() -> ClientError {
    let hint = "give the app the same SLACK_SIGNING_SECRET, and start again; the events wait";
    ClientError::usage_hint("the app refuses the signature", hint)
}

fn detail(error: &ClientError) -> String {
    if let ClientError::Unavailable { detail } = error {
        visible_line(detail)
    } else {
        visible_line(&error.to_string())
    }
}

/// Reads an environment variable. An empty value counts as unset.
fn variable(name: &str) -> Result<Option<String>, ClientError> {
    let value = env::var_os(name).unwrap_or_default().into_string();
    let value = value.map_err(|_value| ClientError::usage(format!("{name} is not valid UTF-8")))?;
    Ok(Some(value).filter(|value| !value.is_empty()))
}

/// SIGINT and SIGTERM.
struct StopSignals([Signal; 2]);

impl StopSignals {
    fn new() -> Result<Self, ClientError> {
        let listen = |kind| {
            signal(kind)
                .map_err(|source| ClientError::Io { action: "handling signals".to_owned(), source })
        };
        Ok(Self([listen(SignalKind::interrupt())?, listen(SignalKind::terminate())?]))
    }

    async fn received(&mut self) {
        let [interrupt, terminate] = &mut self.0;
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;
    use crate::args::Cli;

    #[test]
    fn urls_and_event_names_are_validated() {
        for (words, is_valid) in [
            ("http://app:3000/events --events app_mention,message.im", true),
            ("https://a.example --commands https://b.example --actions https://c.example", true),
            ("localhost:3000", false),
            ("https://a.example --actions ftp://b.example", false),
            ("https://a.example --events app_mention,app_home_opened", false),
            ("https://a.example --events=", false),
        ] {
            let line = ["chatctl", "bot", "forward"].into_iter().chain(words.split(' '));
            assert_eq!(Cli::try_parse_from(line).is_ok(), is_valid, "{words}");
        }
    }

    #[test]
    fn a_report_escapes_names_and_has_no_message_text() {
        let payload = json!({"actions": [{"action_id": "a\x1b[2J\nb", "value": "private"}]});
        let request = request::example("interactive", "I1", &payload).into();
        let outcome = Outcome::Unreachable("refused".to_owned());
        let (object, text) = report(&Attempt { request, retry: None }, &outcome, Verdict::Dropped);
        assert_eq!(text, r"I1 a\x1b[2J\nb dropped: refused");
        assert!(!object.to_string().contains("private"));
    }
}
