//! Members, a guest and a bot chat during each procedure. Between procedures, their owner changes the rules.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use holdfast_client::{Client, ClientError, FileContents, Outgoing, Upload};
use reqwest::Method;
use serde_json::{Value, json};
use tokio::{task::JoinHandle, time::sleep};

use super::{
    model::{Channel, Model, Sent, UNDO_DAYS, file_contents, text},
    site::{Site, patiently},
};
use crate::{cluster::PASSWORD, sim::rng::Rng};

const PEOPLE: [&str; 3] = ["ann", "bob", "gus"];
const BOT: &str = "robot";
/// The channel that is never deleted and has no retention.
const ARCHIVE: &str = "archive";
const CHANNELS: usize = 4;
const SEND_PAUSE: Duration = Duration::from_millis(100);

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
        let settings =
            json!({"registration": "open", "erase_within": 5, "undo_within": UNDO_DAYS * 86_400});
        site.api(Method::PATCH, "admin/settings", settings).await;
        site.api(Method::POST, "bots", json!({"name": BOT})).await;
        for name in PEOPLE {
            site.client(None).register(name, PASSWORD, None).await.unwrap();
        }
        site.api(Method::PATCH, "admin/settings", json!({"registration": "invite"})).await;
        site.api(Method::PATCH, "admin/users/gus", json!({"role": "guest"})).await;
        let tokens = PEOPLE.into_iter().chain([BOT]).map(|name| (name, None)).collect();
        let mut team = Self { model: Model::default(), rng, tokens, counter: 0 };
        team.create_channel(site, ARCHIVE.into()).await;
        team
    }

    async fn create_channel(&mut self, site: &Site, name: String) {
        site.api(Method::POST, "channels", json!({"name": name})).await;
        for (user, _) in &self.tokens {
            site.api(Method::POST, &format!("channels/{name}/invites"), json!({"user": user}))
                .await;
        }
        self.model.channels.insert(name, Channel::default());
    }

    /// Changes a role and the channels, and lets those whose session has ended sign in again.
    pub(super) async fn administer(&mut self, site: &Site) {
        let role = self.rng.pick(&["guest", "member", "admin"]);
        site.api(Method::PATCH, "admin/users/bob", json!({"role": role})).await;
        while self.model.channels.len() < CHANNELS {
            self.counter += 1;
            self.create_channel(site, format!("project-{}", self.counter)).await;
        }
        for (name, channel) in self.model.channels.iter_mut().filter(|(name, _)| *name != ARCHIVE) {
            change_channel(site, name, channel, &mut self.rng).await;
        }
        for (name, token) in &mut self.tokens {
            if token.is_some() && site.client(token.clone()).me().await.is_ok() {
                continue;
            }
            *token = if *name == BOT {
                let created =
                    site.api(Method::POST, "tokens", json!({"bot": BOT, "label": "life"})).await;
                created["token"].as_str().map(str::to_owned)
            } else {
                site.sign_in(name).await.token()
            };
        }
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

async fn change_channel(site: &Site, name: &str, channel: &mut Channel, rng: &mut Rng) {
    let path = format!("channels/{name}");
    match (rng.below(10), channel.deleted_on, channel.retention) {
        (0..7, Some(_), _) => {
            let pending = site.api(Method::GET, "undo", Value::Null).await;
            let is_own = |it: &&Value| it["channel"].as_str().is_some_and(|it| it.ends_with(name));
            let id = &pending["items"].as_array().unwrap().iter().find(is_own).unwrap()["id"];
            site.api(Method::POST, &format!("undo/{}", id.as_str().unwrap()), json!({})).await;
            channel.deleted_on = None;
        }
        (0, None, retention) => {
            if retention.is_some_and(|(_, set_on)| set_on < site.day) {
                // After an outage, the leader needs a moment to end the undo periods that ran out meanwhile.
                patiently(async || {
                    let shown = site.api(Method::GET, &path, Value::Null).await;
                    shown["retention"]
                        .as_u64()
                        .ok_or_else(|| format!("#{name} has no retention yet"))
                })
                .await;
            }
            site.api(Method::DELETE, &path, Value::Null).await;
            channel.deleted_on = Some(site.day);
            // That withdraws a retention which is still pending.
            channel.retention.take_if(|(_, set_on)| *set_on == site.day);
        }
        (1..4, None, None) => {
            // No sum of the periods that pass is near one of these.
            let days = *rng.pick(&[20, 100, 300]);
            site.api(Method::PATCH, &path, json!({"retention": days * 86_400})).await;
            channel.retention = Some((days, site.day));
        }
        (1, None, Some(_)) => {
            site.api(Method::PATCH, &path, json!({"retention": "forever"})).await;
            channel.retention = None;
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
    let mut open: Vec<_> =
        model.channels.iter_mut().filter(|(_, it)| it.deleted_on.is_none()).collect();
    let (name, channel) = open.swap_remove(rng.slot(open.len()));
    let name = name.clone();
    let mut own = channel
        .messages
        .range_mut(rng.below(number)..)
        .filter(|(_, it)| it.author == author && !it.may_be_deleted);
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
    let (to, text) = (format!("#{name}").parse().unwrap(), text(number));
    let message = Outgoing { to, text, reply_to: None, after_request: None, request_id: None };
    let response = client.send_files(&message, &files).await?;
    sent.acknowledged = Some((response.id, response.seq));
    Ok(())
}
