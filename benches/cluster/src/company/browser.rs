//! One open page of the web client. It follows `socket.js`, `pulse.js`, `presence.js` and `marks.js`, but reads only
//! the fields of a frame that it needs.

use std::{
    collections::BTreeMap,
    mem,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use anyhow::{Context as _, Result};
use futures_util::{SinkExt as _, StreamExt as _};
use http::Method;
use serde_json::{Value, json};
use tokio::{
    sync::{Notify, oneshot},
    time::{Instant, sleep, timeout},
};
use tokio_tungstenite::tungstenite::Message;

use super::{
    Company, NODES, REACTS_TO_ANNOUNCEMENT, api,
    staff::{self, EVERYBODY, HISTORY, channel_name, username},
};
use crate::kit::endpoint::{Socket, number_in};

const READY_TIMEOUT: Duration = Duration::from_millis(2_500);
const CROWDED_READY_TIMEOUT: Duration = Duration::from_secs(10);
const RECONNECT_JITTER: Duration = Duration::from_millis(80);
const ROUND_PAUSE: Duration = Duration::from_millis(300);
const RESEND_PAUSE: Duration = Duration::from_millis(400);
const MARK_DELAY: Duration = Duration::from_millis(250);
const PROBE_INTERVAL: Duration = Duration::from_millis(1_500);
const PROBE_INTERVAL_FAST: Duration = Duration::from_millis(500);
const TOKEN_RENEWAL: Duration = Duration::from_secs(300);
/// Pages of channels, and of users, that a `resync` reloads.
const DIRECTORY_PAGES_MAX: usize = 5;
/// The users whose presence a sidebar shows.
const WATCHED_USERS: usize = 10;
/// One in this many recipients of an ordinary message sends a read marker.
pub(super) const MARKS_READ: usize = 10;
/// One in this many recipients of an ordinary message reacts to it.
pub(super) const REACTS: usize = 100;
/// The URL encoding of the thumbs-up emoji.
const EMOJI: &str = "%F0%9F%91%8D";

/// A signed-in user's browser.
pub(super) struct Browser {
    pub(super) number: usize,
    pub(super) company: Arc<Company>,
    pub(super) http: tokio::sync::Mutex<api::Connection>,
    page: Mutex<Page>,
    /// Signals that `Page::outgoing` has frames.
    has_outgoing: Notify,
    first_heartbeat: Notify,
}

/// The state of the page.
pub(super) struct Page {
    /// The node in use.
    pub(super) node: usize,
    pub(super) token: String,
    pub(super) cursor: Option<usize>,
    settled: Option<usize>,
    /// By channel: the `seq` of the last message received.
    last_seq: BTreeMap<usize, usize>,
    viewing: usize,
    is_idle: bool,
    /// The sockets that have failed since one was last ready; 0 while one is.
    failures: usize,
    is_crowded: bool,
    is_cluster_serving: bool,
    outgoing: Vec<String>,
    /// The frames of unacknowledged sends, by request id.
    outbox: BTreeMap<String, String>,
    /// The node to which a socket is ready.
    connected_to: Option<usize>,
    /// The requests on that socket, by id.
    requests: BTreeMap<usize, oneshot::Sender<String>>,
    /// `None` during a probe.
    probe_at: Option<Instant>,
    renew_at: Instant,
    reactors: Reactors,
}

/// The reactions to the announcement that a page has received.
struct Reactors {
    /// Indexed by the account's number divided by [`REACTS_TO_ANNOUNCEMENT`].
    known: Vec<bool>,
    missing: usize,
    frames: usize,
}

impl Browser {
    pub(super) fn new(company: &Arc<Company>, number: usize, channels: &[usize]) -> Arc<Self> {
        let reactors = company.staff.accounts.div_ceil(REACTS_TO_ANNOUNCEMENT);
        let page = Page {
            node: number % NODES,
            token: staff::token(number),
            cursor: None,
            settled: None,
            last_seq: channels.iter().map(|channel| (*channel, HISTORY)).collect(),
            viewing: channels[1 + company.random(channels.len() - 1)],
            is_idle: false,
            failures: 0,
            is_crowded: false,
            is_cluster_serving: true,
            outgoing: Vec::new(),
            outbox: BTreeMap::new(),
            connected_to: None,
            requests: BTreeMap::new(),
            probe_at: Some(Instant::now() + company.random_delay(PROBE_INTERVAL)),
            renew_at: Instant::now() + company.random_delay(TOKEN_RENEWAL),
            reactors: Reactors { known: vec![false; reactors], missing: reactors, frames: 0 },
        };
        Arc::new(Self {
            number,
            company: Arc::clone(company),
            http: tokio::sync::Mutex::default(),
            page: Mutex::new(page),
            has_outgoing: Notify::new(),
            first_heartbeat: Notify::new(),
        })
    }

    pub(super) fn page(&self) -> MutexGuard<'_, Page> {
        self.page.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Moves on from a failed node. Pages differ in the order in which they try the others.
    pub(super) fn leave(&self, failed: usize) {
        let mut page = self.page();
        if page.node == failed {
            page.node = (failed + 1 + self.number / NODES % (NODES - 1)) % NODES;
        }
    }

    /// Opens a WebSocket to the node in use, from the page's cursors.
    pub(super) async fn connect(&self) -> Result<(usize, Socket)> {
        let (node, hello) = {
            let page = self.page();
            let mut hello = json!({"type": "hello", "token": page.token, "cluster": true});
            if let Some(cursor) = page.cursor {
                hello["after"] = cursor.to_string().into();
            }
            if self.company.coalesce {
                hello["coalesce"] = true.into();
                if let Some(settled) = page.settled {
                    hello["settled"] = settled.to_string().into();
                }
            }
            (page.node, hello)
        };
        let subscribing = self.company.endpoint.subscribe(node, "?format=rich", &hello);
        let limit = if self.page().is_crowded { CROWDED_READY_TIMEOUT } else { READY_TIMEOUT };
        let (socket, ready) = timeout(limit, Box::pin(subscribing)).await??;
        let cursor = number_in(&ready, r#""cursor":""#);
        let accounts = self.company.staff.accounts;
        let watched = (0..WATCHED_USERS).map(|nth| username((self.number + nth) % accounts));
        let mut page = self.page();
        (page.cursor, page.settled) = (page.cursor.or(cursor), page.settled.or(cursor));
        (page.failures, page.connected_to) = (0, Some(node));
        let settings = [
            json!({"type": "viewing", "conversation": label(page.viewing)}),
            json!({"type": "watch", "users": watched.collect::<Vec<_>>()}),
            json!({"type": "idle", "idle": page.is_idle}),
        ];
        let unacknowledged = page.outbox.values().cloned();
        let quiet = json!({"type": "quiet", "quiet": true});
        page.outgoing =
            settings.iter().chain([&quiet]).map(Value::to_string).chain(unacknowledged).collect();
        drop(page);
        self.has_outgoing.notify_one();
        self.company.tally().connected += 1;
        Ok((node, socket))
    }

    /// Exchanges the login token for an access token, once the first heartbeat has shown whether the node is crowded.
    pub(super) async fn sign_in(&self) {
        self.first_heartbeat.notified().await;
        self.renew_token().await;
    }

    /// Serves the socket, and reconnects whenever it closes.
    pub(super) async fn run(self: Arc<Self>, mut connection: (usize, Socket)) {
        loop {
            let (node, socket) = connection;
            let Err(error) = self.serve(socket).await;
            self.page().connected_to = None;
            self.page().requests.clear();
            {
                let mut tally = self.company.tally();
                tally.connected -= 1;
                tally.disconnects += 1;
                tally.retry(format!("WebSocket: {error}"));
            }
            connection = Box::pin(self.reconnect(node)).await;
            self.start_reload(false);
        }
    }

    async fn reconnect(&self, mut failed: usize) -> (usize, Socket) {
        loop {
            self.leave(failed);
            self.page().failures += 1;
            let pause = match self.page().failures / NODES {
                0 => Duration::ZERO,
                rounds => ROUND_PAUSE * (1 << (rounds - 1).min(3)),
            };
            sleep(pause + self.company.random_delay(RECONNECT_JITTER)).await;
            failed = self.page().node;
            match self.connect().await {
                Ok(connection) => return connection,
                Err(error) => self.company.tally().retry(format!("reconnect: {error}")),
            }
        }
    }

    async fn serve(self: &Arc<Self>, mut socket: Socket) -> Result<!> {
        loop {
            tokio::select! {
                frame = socket.next() => {
                    if let Message::Text(frame) = frame.context("closed")?? {
                        self.receive(&frame).with_context(|| frame.to_string())?;
                    }
                }
                () = self.has_outgoing.notified() => {
                    let frames = mem::take(&mut self.page().outgoing);
                    for frame in frames {
                        socket.send(Message::text(frame)).await?;
                    }
                }
            }
        }
    }

    /// Handles a frame. Returns `None` for one that ends the socket or lacks a field.
    fn receive(self: &Arc<Self>, frame: &str) -> Option<()> {
        self.company.tally().frames += 1;
        let (kind, rest) = frame.strip_prefix(r#"{"type":""#)?.split_once('"')?;
        let mut page = self.page();
        // A cursor is the first field after the type.
        let first = |key: &str| rest.starts_with(key).then(|| number_in(rest, key)).flatten();
        let cursor = first(r#","cursor":""#);
        page.cursor = page.cursor.max(cursor);
        page.settled = page.settled.max(first(r#","settled":""#));
        match kind {
            "message" => self.on_message(&mut page, rest, cursor?)?,
            "reaction" | "reactions" => self.on_reactions(&mut page.reactors, rest),
            "alive" => {
                page.is_crowded = rest.contains(r#""crowded":true"#);
                self.first_heartbeat.notify_one();
            }
            "cluster" => {
                page.is_cluster_serving = serves(rest);
                let mut tally = self.company.tally();
                tally.term = tally.term.max(number_in(rest, r#""term":"#)?);
            }
            "sent" => drop(page.outbox.remove(text_in(rest, r#""request_id":""#)?)),
            "response" => {
                let request = page.requests.remove(&number_in(rest, r#""id":"#)?)?;
                // The request may have timed out.
                drop(request.send(rest.to_owned()));
            }
            "use_http" => drop(page.requests.remove(&number_in(rest, r#""id":"#)?)),
            "failed" if rest.contains(r#""retry":true"#) => {
                let send = page.outbox.get(text_in(rest, r#""request_id":""#)?).cloned();
                self.company.tally().retry(format!("send: {}", text_in(rest, r#""code":""#)?));
                self.after(RESEND_PAUSE, async |browser| browser.emit(send));
            }
            "failed" => self.company.tally().fail(frame.to_owned()),
            "resync" => {
                page.settled = cursor;
                self.company.tally().resyncs += 1;
                self.start_reload(true);
            }
            "error" => return None,
            _ => {}
        }
        drop(page);
        Some(())
    }

    fn on_message(self: &Arc<Self>, page: &mut Page, frame: &str, id: usize) -> Option<()> {
        let (seq, number) = (number_in(frame, r#""seq":"#)?, number_in(frame, r#""text":""#)?);
        let mut tally = self.company.tally();
        let channel = tally.messages.get(number)?.channel;
        let last_seq = page.last_seq.get_mut(&channel).map(|last| mem::replace(last, seq));
        if last_seq != Some(seq - 1) {
            tally.out_of_sequence += 1;
            return Some(());
        }
        tally.deliver(number, seq);
        drop(tally);
        let company = &self.company;
        if channel == EVERYBODY {
            let delay = company.random_delay(company.plan.reading);
            self.after(delay, async move |browser| browser.read_announcement(seq, id).await);
            return Some(());
        }
        if company.random(MARKS_READ) == 0 {
            self.after(MARK_DELAY, async move |browser| drop(browser.mark(channel, seq).await));
        }
        if company.random(REACTS) == 0 {
            let delay = company.random_delay(company.plan.typing);
            self.after(delay, async move |browser| browser.react(id).await);
        }
        Some(())
    }

    fn on_reactions(&self, reactors: &mut Reactors, frame: &str) {
        if text_in(frame, r##""conversation":"#"##) != Some(&channel_name(EVERYBODY)) {
            return;
        }
        let missing = reactors.missing;
        let names = frame.split('"').filter_map(|text| text.strip_prefix("user"));
        for account in names.filter_map(|number| number.parse::<usize>().ok()) {
            let known = &mut reactors.known[account / REACTS_TO_ANNOUNCEMENT];
            reactors.missing -= usize::from(!mem::replace(known, true));
        }
        reactors.frames += 1;
        let mut tally = self.company.tally();
        tally.reaction_frames_max = tally.reaction_frames_max.max(reactors.frames);
        tally.with_all_reactions += usize::from(missing > 0 && reactors.missing == 0);
    }

    /// Runs an action of the page or its user after a delay.
    pub(super) fn after<F: Future<Output = ()> + Send>(
        self: &Arc<Self>,
        delay: Duration,
        action: impl FnOnce(Arc<Self>) -> F + Send + 'static,
    ) {
        let browser = Arc::clone(self);
        tokio::spawn(async move {
            if !delay.is_zero() {
                sleep(delay).await;
            }
            Box::pin(action(browser)).await;
        });
    }

    /// Queues frames for the socket. They are dropped if it closes first.
    fn emit(&self, frames: impl IntoIterator<Item = String>) {
        self.page().outgoing.extend(frames);
        self.has_outgoing.notify_one();
    }

    /// Sends a `request` frame, if the page would. The receiver fails if the request must be repeated over HTTP.
    pub(super) fn request_on_socket(
        &self,
        node: usize,
        mut frame: Value,
    ) -> Option<oneshot::Receiver<String>> {
        let mut page = self.page();
        if !(self.company.coalesce && page.is_crowded && page.connected_to == Some(node)) {
            return None;
        }
        let id = page.requests.last_key_value().map_or(0, |(id, _)| id + 1);
        let (sender, receiver) = oneshot::channel();
        page.requests.insert(id, sender);
        drop(page);
        frame["id"] = id.into();
        self.emit([frame.to_string()]);
        self.company.tally().requests += 1;
        Some(receiver)
    }

    /// Switches to a channel whose messages the page already has.
    pub(super) async fn open(&self, channel: usize) {
        if mem::replace(&mut self.page().viewing, channel) != channel {
            self.emit([json!({"type": "viewing", "conversation": label(channel)}).to_string()]);
            self.get(&path(channel)).await;
        }
    }

    pub(super) fn type_in(&self, channel: usize) {
        self.emit([json!({"type": "typing", "conversation": label(channel)}).to_string()]);
    }

    pub(super) fn toggle_idle(&self) {
        let is_idle = !self.page().is_idle;
        self.page().is_idle = is_idle;
        self.emit([json!({"type": "idle", "idle": is_idle}).to_string()]);
    }

    /// Sends a message that was due at `due`, and returns its number.
    pub(super) fn send(&self, channel: usize, text: &str, due: Instant) -> usize {
        let members = self.company.staff.channels[channel].len();
        let number = self.company.tally().post(channel, members, due);
        let (request_id, text) = (self.company.request_id(), format!("{number} {text}"));
        let frame =
            json!({"type": "send", "request_id": request_id, "to": label(channel), "text": text});
        self.page().outbox.insert(request_id, frame.to_string());
        self.emit([frame.to_string()]);
        number
    }

    async fn mark(&self, channel: usize, upto: usize) -> Option<String> {
        let path = format!("{}/read", path(channel));
        let body = json!({"upto": upto, "as_of": self.page().cursor?.to_string()});
        self.call(Method::POST, &path, body.to_string()).await
    }

    async fn react(&self, message: usize) {
        let path = format!("/v1/messages/{message}/reactions/{EMOJI}");
        self.call(Method::PUT, &path, String::new()).await;
    }

    async fn read_announcement(&self, seq: usize, id: usize) {
        let (_, marked) = tokio::join!(self.open(EVERYBODY), async {
            sleep(MARK_DELAY).await;
            self.mark(EVERYBODY, seq).await
        });
        self.company.tally().readers += usize::from(marked.is_some());
        if self.number.is_multiple_of(REACTS_TO_ANNOUNCEMENT) {
            self.react(id).await;
        }
    }

    /// Renews the token and probes the node, if either is due. A crowded node is probed only while the page waits for it.
    pub(super) fn tick(self: &Arc<Self>, now: Instant) {
        let mut page = self.page();
        if page.renew_at <= now {
            page.renew_at = now + TOKEN_RENEWAL;
            self.after(Duration::ZERO, async |browser| browser.renew_token().await);
        }
        if page.probe_at.take_if(|at| *at <= now).is_none() {
            return;
        }
        let is_well = page.failures == 0 && page.is_cluster_serving && page.outbox.is_empty();
        if page.is_crowded && (is_well || page.failures == 1) {
            page.probe_at = Some(now + PROBE_INTERVAL);
        } else {
            self.after(Duration::ZERO, async |browser| browser.probe().await);
        }
    }

    async fn renew_token(&self) {
        let response = self.call(Method::POST, "/v1/token", String::new()).await;
        if let Some(token) = response.as_deref().and_then(|body| text_in(body, r#""token":""#)) {
            token.clone_into(&mut self.page().token);
        }
    }

    async fn probe(&self) {
        let is_served = self.get("/v1/cluster").await.is_some_and(|status| serves(&status));
        let mut page = self.page();
        page.is_cluster_serving = is_served;
        let is_well = is_served && page.failures == 0;
        let pause = if is_well { PROBE_INTERVAL } else { PROBE_INTERVAL_FAST };
        page.probe_at = Some(Instant::now() + pause);
    }

    /// Makes the requests that follow a reconnect or a `resync`, which `tests/browser/scenarios/crowded.mjs` checks in
    /// Chromium. The page has caught up when it then has every message that any other page had.
    fn start_reload(self: &Arc<Self>, is_resync: bool) {
        self.company.tally().reloading += 1;
        self.after(Duration::ZERO, async move |browser| {
            let channel = path(browser.page().viewing);
            let messages = format!("{channel}/messages?limit=50&collapsed=true&format=rich");
            if is_resync || browser.company.reload {
                let list = browser.get("/v1/conversations?limit=200");
                tokio::join!(list, browser.get(&channel), browser.get(&messages));
            }
            if is_resync {
                let me = browser.get("/v1/me");
                tokio::join!(me, browser.load_pages("channels"), browser.load_pages("users"));
            }
            let channels: Vec<_> = browser.page().last_seq.keys().copied().collect();
            for channel in channels {
                let newest = browser.company.tally().newest_seq[channel];
                while browser.page().last_seq[&channel] < newest {
                    sleep(super::POLL_INTERVAL).await;
                }
            }
            let mut tally = browser.company.tally();
            tally.reloading -= 1;
            tally.caught_up = Some(Instant::now());
        });
    }

    async fn load_pages(&self, kind: &str) {
        let mut after = String::new();
        for _ in 0..DIRECTORY_PAGES_MAX {
            let page = self.get(&format!("/v1/{kind}?limit=200{after}")).await.unwrap_or_default();
            let Some(next) = text_in(&page, r#""next":""#) else { return };
            after = format!("&after={next}");
        }
    }
}

fn label(channel: usize) -> String {
    format!("#{}", channel_name(channel))
}

fn path(channel: usize) -> String {
    format!("/v1/channels/{}", channel_name(channel))
}

fn serves(cluster_status: &str) -> bool {
    cluster_status.contains(r#""serves":true"#)
}

/// Returns the rest of the JSON string that begins with `prefix`.
fn text_in<'a>(json: &'a str, prefix: &str) -> Option<&'a str> {
    Some(json.split_once(prefix)?.1.split_once('"')?.0)
}
