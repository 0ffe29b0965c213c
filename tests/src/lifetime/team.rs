//! Members, a guest and a bot chat during each procedure. Between procedures, their owner changes the rules.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use holdfast_client::{Client, ClientError, FileContents, Upload};
use serde_json::{Value, json};
use tokio::{task::JoinHandle, time::sleep};

use super::{
    model::{Channel, Model, Pending, Sent, UNDO_PERIOD, file_contents, text},
    site::{Site, patiently},
};
use crate::{cluster::PASSWORD, sim::rng::Rng, workload::outgoing};

const PEOPLE: [&str; 3] = ["ann", "bob", "gus"];
const BOT: &str = "robot";
/// The channel that is never deleted and has no retention.
const ARCHIVE: &str = "archive";
const CHANNELS: usize = 4;
const SEND_PAUSE: Duration = Duration::from_millis(100);
/// The owner does not race with an undo period that has less than this left.
const UNDO_MARGIN: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(super) struct Team {
    pub(super) model: Model,
    rng: Rng,
    /// The session or token of each author.
    tokens: Vec<(&'static str, Option<String>)>,
    /// Makes names and texts unique.
    counter: u64,
}

/// The authors at work. They have the model meanwhile.
pub(super) struct Traffic(Arc<AtomicBool>, JoinHandle<(Model, u64)>);

impl Team {
    pub(super) async fn set_up(site: &Site, rng: Rng) -> Self {
        let settings = json!({"registration": "open", "erase_within": 5, "undo_within": UNDO_PERIOD.as_secs()});
        site.api("PATCH /v1/admin/settings", settings).await;
        site.api("POST /v1/bots", json!({"name": BOT})).await;
        for name in PEOPLE {
            site.client(None).register(name, PASSWORD, None).await.unwrap();
        }
        site.api("PATCH /v1/admin/settings", json!({"registration": "invite"})).await;
        site.api("PATCH /v1/admin/users/gus", json!({"role": "guest"})).await;
        let tokens = PEOPLE.into_iter().chain([BOT]).map(|name| (name, None)).collect();
        let mut team = Self { model: Model::default(), rng, tokens, counter: 0 };
        team.create_channel(site, ARCHIVE.into()).await;
        team
    }

    async fn create_channel(&mut self, site: &Site, name: String) {
        site.api("POST /v1/channels", json!({"name": name})).await;
        for (user, _) in &self.tokens {
            site.api(&format!("POST /v1/channels/{name}/invites"), json!({"user": user})).await;
        }
        self.model.channels.insert(name, Channel::default());
    }

    /// Changes a role and the channels.
    pub(super) async fn administer(&mut self, site: &Site) {
        self.await_undo_periods(site, UNDO_PERIOD - UNDO_MARGIN).await;
        let role = self.rng.pick(&["guest", "member", "admin"]);
        site.api("PATCH /v1/admin/users/bob", json!({"role": role})).await;
        while self.model.channels.len() < CHANNELS {
            self.counter += 1;
            self.create_channel(site, format!("project-{}", self.counter)).await;
        }
        for (name, channel) in self.model.channels.iter_mut().filter(|(name, _)| *name != ARCHIVE) {
            change_channel(site, name, channel, &mut self.rng).await;
        }
    }

    /// Signs in the authors whose session or token has ended.
    pub(super) async fn sign_in(&mut self, site: &Site) {
        for (name, token) in &mut self.tokens {
            if token.is_some() && site.client(token.clone()).me().await.is_ok() {
                continue;
            }
            *token = if *name == BOT {
                let created =
                    site.api("POST /v1/tokens", json!({"bot": BOT, "label": "life"})).await;
                created["token"].as_str().map(str::to_owned)
            } else {
                site.sign_in(name).await.token()
            };
        }
    }

    /// Waits until the actions of at least this age have taken effect. None may do so before its period is over.
    pub(super) async fn await_undo_periods(&mut self, site: &Site, age: Duration) {
        patiently(async || {
            let mut result = Ok(());
            for (name, channel) in self.model.channels.clone() {
                let Some((action, requested)) = channel.pending else { continue };
                if undo_id(site, &name).await.is_none() {
                    assert!(requested.elapsed() >= UNDO_PERIOD, "{action:?} of #{name} was early");
                    self.model.end_undo_period(&name);
                    self.model.compare(&site.client(site.token.clone()), site.day).await;
                } else if requested.elapsed() >= age {
                    result = Err(format!("{action:?} of #{name} is still pending"));
                }
            }
            result
        })
        .await;
    }

    pub(super) fn start_traffic(&mut self, site: &Site) -> Traffic {
        let authors: Vec<_> =
            self.tokens.iter().map(|(name, it)| (*name, site.client(it.clone()))).collect();
        let (mut model, mut rng) = (self.model.clone(), self.rng.fork());
        let (day, mut number, stop) = (site.day, self.counter, Arc::new(AtomicBool::new(false)));
        let is_stopping = Arc::clone(&stop);
        let task = tokio::spawn(async move {
            while !is_stopping.load(Ordering::Relaxed) {
                number += 1;
                let author = rng.pick(&authors);
                match act(&mut model, author, (number, day), &mut rng).await {
                    Ok(()) | Err(ClientError::Unavailable { .. } | ClientError::Unknown { .. }) => {
                    }
                    Err(error) => panic!("{} was refused: {error:?}", author.0),
                }
                sleep(SEND_PAUSE).await;
            }
            (model, number)
        });
        Traffic(stop, task)
    }

    /// Checks what every node serves and stores.
    pub(super) async fn check(&mut self, site: &Site) {
        for id in &site.members {
            self.model
                .compare(&site.cluster.client_with(&[*id], site.token.clone()), site.day)
                .await;
            self.model.check_erased(site.cluster.node_dir(*id).join("data")).await;
        }
    }
}

impl Traffic {
    pub(super) async fn stop(self, team: &mut Team) {
        self.0.store(true, Ordering::Relaxed);
        (team.model, team.counter) = self.1.await.unwrap();
    }
}

/// Returns the id of a channel's pending action.
async fn undo_id(site: &Site, channel: &str) -> Option<String> {
    let pending = site.api("GET /v1/undo", Value::Null).await;
    let action = pending["items"].as_array().unwrap().iter().find(|it| it["channel"] == channel)?;
    action["id"].as_str().map(str::to_owned)
}

async fn change_channel(site: &Site, name: &str, channel: &mut Channel, rng: &mut Rng) {
    let (path, now) = (format!("channels/{name}"), Instant::now());
    let has_retention =
        channel.retention.is_some() || matches!(channel.pending, Some((Pending::Retention(_), _)));
    match (rng.below(10), channel.is_open(), has_retention) {
        (0..7, false, _) => {
            let id = undo_id(site, name).await.unwrap();
            site.api(&format!("POST /v1/undo/{id}"), json!({})).await;
            channel.pending = None;
        }
        (0, true, _) => {
            site.api(&format!("DELETE /v1/{path}"), Value::Null).await;
            // That withdraws a retention which is still pending.
            channel.pending = Some((Pending::Deletion, now));
        }
        (1..4, true, false) => {
            // No sum of the periods that pass is near one of these.
            let days = *rng.pick(&[20, 100, 300]);
            site.api(&format!("PATCH /v1/{path}"), json!({"retention": days * 86_400})).await;
            channel.pending = Some((Pending::Retention(days), now));
        }
        (1, true, true) => {
            site.api(&format!("PATCH /v1/{path}"), json!({"retention": "forever"})).await;
            (channel.retention, channel.pending) = (None, None);
        }
        _ => {}
    }
}

/// Sends a message, sometimes with a file, or deletes one of any age.
async fn act(
    model: &mut Model,
    &(author, ref client): &(&'static str, Client),
    (number, day): (u64, u64),
    rng: &mut Rng,
) -> Result<(), ClientError> {
    let mut open: Vec<_> = model.channels.iter_mut().filter(|(_, it)| it.is_open()).collect();
    let (name, channel) = open.swap_remove(rng.slot(open.len()));
    let (name, first_safe_day) = (name.clone(), channel.first_safe_day(day));
    let mut own = channel
        .messages
        .range_mut(rng.below(number)..)
        .filter(|(_, it)| it.author == author && !it.may_be_deleted && it.day >= first_safe_day);
    if rng.chance(150)
        && let Some((&old, sent)) = own.next()
        && let Some((id, _)) = sent.acknowledged
    {
        sent.may_be_deleted = true;
        client.delete(id).await?;
        model.delete(&name, old);
        return Ok(());
    }
    let mut files = Vec::new();
    if rng.chance(40) {
        let contents = FileContents::Complete(file_contents(number).into());
        let upload = Upload { name: "notes.txt", media_type: "text/plain", contents: &contents };
        files.push(client.upload_contents(upload, client.request_id(), drop).await?.id);
    }
    let sent = Sent {
        day,
        author,
        has_file: !files.is_empty(),
        acknowledged: None,
        may_be_deleted: false,
    };
    let sent = channel.messages.entry(number).or_insert(sent);
    let message = outgoing(format!("#{name}").parse().unwrap(), text(number));
    let response = client.send_files(&message, &files).await?;
    sent.acknowledged = Some((response.id, response.seq));
    Ok(())
}
