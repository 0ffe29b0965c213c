//! Transcript tests. Each paragraph of a file holds steps, `----`, and the expected output, which
//! `HOLDFAST_REWRITE=1` regenerates. Lines that start with `#` are comments.
//!
//! Steps: `clock +DURATION` · `register NAME [invite=owner|wrong]` · `login NAME` · `NAME ACTION ..` with the
//! actions and queries below. `id=X` names a request id, so that a later step can retry it or follow it
//! (`after=X`). `hash` prints the running hash, which must be the same for the same log on every machine and build.

use std::{borrow::ToOwned, collections::BTreeMap, format, string::String, vec::Vec};

use crate::{
    Accepted, Action, Applied, Change, CommandResponse, Event, MessageMeta, Registration,
    Rejection, RequestId, Window,
    limits::{DAY_US, SECOND_US},
    tests::kit::{OWNER_TOKEN, World, check_file, target},
};

#[test]
fn accounts() {
    run("accounts.txt");
}

#[test]
fn direct_messages() {
    run("direct.txt");
}

#[test]
fn channels() {
    run("channels.txt");
}

#[test]
fn unread_counts() {
    run("unread.txt");
}

#[test]
fn deleting() {
    run("deleting.txt");
}

#[test]
fn editing() {
    run("editing.txt");
}

#[test]
fn leaving() {
    run("leaving.txt");
}

#[test]
fn history_pages() {
    run("history.txt");
}

fn run(file: &str) {
    let path = format!("{}/testdata/{file}", env!("CARGO_MANIFEST_DIR"));
    let script = std::fs::read_to_string(&path).unwrap();
    let mut play = Play { world: World::new(), ids: BTreeMap::new() };
    let mut out = String::new();
    for paragraph in script.split("\n\n") {
        let mut steps = Vec::new();
        for line in paragraph.trim_end().lines().take_while(|line| *line != "----") {
            out += &format!("{line}\n");
            if !line.starts_with('#') && !line.is_empty() {
                steps.push(line);
            }
        }
        if !steps.is_empty() {
            out += "----\n";
            for step in steps {
                out += &play.step(step);
            }
        }
        out += "\n";
    }
    check_file(file, &format!("{}\n", out.trim_end()));
}

struct Play {
    world: World,
    ids: BTreeMap<String, RequestId>,
}

/// A step, split into positional and `key=value` arguments.
struct Words<'a> {
    plain: Vec<&'a str>,
    keyed: BTreeMap<&'a str, &'a str>,
}

impl<'a> Words<'a> {
    fn of(line: &'a str) -> Self {
        let (keyed, plain): (Vec<_>, Vec<_>) = line.split(' ').partition(|word| word.contains('='));
        let keyed = keyed.iter().filter_map(|word| word.split_once('=')).collect();
        Self { plain, keyed }
    }

    fn number(&self, key: &str) -> Option<u64> {
        self.keyed.get(key).map(|value| value.parse().unwrap())
    }

    fn at(&self, position: usize) -> &'a str {
        self.plain.get(position).copied().unwrap_or_default()
    }
}

impl Play {
    fn step(&mut self, line: &str) -> String {
        let words = Words::of(line);
        match words.at(0) {
            "clock" => {
                self.world.clock_us += duration_us(words.at(1));
                String::new()
            }
            "hash" => format!("{:016x}\n", self.world.state.hash()),
            "register" => {
                let request = self.request(&words);
                let invite = match words.keyed.get("invite") {
                    Some(&"owner") => Some(OWNER_TOKEN),
                    Some(_) => Some([9; 32]),
                    None => None,
                };
                let token = self.world.token();
                let applied = self.world.register_as(request, words.at(1), invite, token);
                self.format_result(applied)
            }
            "login" => {
                let request = self.request(&words);
                let token = self.world.token();
                let applied = self.world.login_as(request, words.at(1), token);
                self.format_result(applied)
            }
            actor => match self.action(&words) {
                Some(action) => {
                    let request = self.request(&words);
                    let applied = self.world.act_as(request, actor, action);
                    self.format_result(applied)
                }
                None => self.query(actor, &words).unwrap_or_else(refusal),
            },
        }
    }

    fn request(&mut self, words: &Words<'_>) -> RequestId {
        let Some(name) = words.keyed.get("id") else { return self.world.request() };
        if let Some(known) = self.ids.get(*name) {
            return *known;
        }
        let fresh = self.world.request();
        self.ids.insert(String::from(*name), fresh);
        fresh
    }

    fn action(&self, words: &Words<'_>) -> Option<Action> {
        let name = words.at(2).trim_start_matches('#').to_owned();
        Some(match words.at(1) {
            "logout" => {
                let own = self.world.people[words.at(0)].1;
                let session = words.number("session").map_or(own, crate::SessionId);
                Action::Logout { session }
            }
            "create" => Action::CreateChannel {
                name,
                private: words.at(3) == "private",
                topic: words
                    .keyed
                    .get("topic")
                    .map_or_else(String::new, |topic| String::from(*topic)),
            },
            "join" => Action::Join { channel: name },
            "leave" => Action::Leave { channel: name },
            "invite" => Action::Invite { channel: name, user: words.at(3).into() },
            "send" => Action::Send {
                to: target(words.at(2)),
                text: words.plain[3..].join(" "),
                reply_to: words.number("reply").map(crate::MessageId),
                after_request: words.keyed.get("after").map(|name| self.ids[*name]),
            },
            "edit" => {
                let message = crate::MessageId(words.at(2).parse().unwrap());
                Action::Edit { message, text: words.plain[3..].join(" ") }
            }
            "delete" => Action::Delete { message: crate::MessageId(words.at(2).parse().unwrap()) },
            "password" => Action::SetPassword {
                password_generation: words.at(2).parse().unwrap(),
                password_hash: words.at(3).into(),
            },
            "erase" | "goodbye" => Action::DeleteAccount {
                password_generation: words.at(2).parse().unwrap(),
                erase_messages: words.at(1) == "erase",
            },
            "token" => {
                let token_hash = [words.at(2).parse().unwrap(); 32];
                Action::OpenToken { token_hash }
            }
            "mark" => Action::Mark { to: target(words.at(2)), upto: words.at(3).parse().unwrap() },
            "registration" => Action::SetRegistration {
                registration: match words.at(2) {
                    "open" => Registration::Open,
                    "invite" => Registration::Invite,
                    _ => Registration::Closed,
                },
            },
            _ => return None,
        })
    }

    fn format_result(&self, applied: Applied) -> String {
        let shown = match applied.outcome {
            Err(rejection) => refusal(rejection),
            Ok(Accepted { response, repeated }) => {
                let again = if repeated { " (repeated)" } else { "" };
                format!("{}{again}\n", format_response(response))
            }
        };
        applied
            .event
            .map_or_else(|| shown.clone(), |event| shown.clone() + &self.format_event(&event))
    }

    fn format_event(&self, event: &Event) -> String {
        let state = &self.world.state;
        let name = |account| state.name(account).unwrap();
        let what = match event {
            Event::Message { seq, .. } => format!("message {seq}"),
            Event::Read { account, upto, .. } => format!("{} read up to {upto}", name(*account)),
            Event::Member { account, change: Change::Joined, .. } => {
                format!("{} joined", name(*account))
            }
            Event::Member { account, change: Change::Left, .. } => {
                format!("{} left", name(*account))
            }
            Event::Channel { .. } => "channel created".into(),
            Event::Previews { seq, .. } => format!("message {seq} has other previews"),
            Event::Edited { seq, .. } => format!("message {seq} edited"),
            Event::Deleted { seq, .. } => format!("message {seq} deleted"),
            Event::AccountDeleted { account, erased, .. } => {
                let with = if *erased { " with its messages" } else { "" };
                format!("{} deleted{with}", name(*account))
            }
            Event::Expired { upto, .. } => format!("messages up to {upto} expired"),
            Event::Scheduled { account, .. } => {
                format!("{} changed a scheduled item", name(*account))
            }
            Event::Preference { account, .. } => format!("{} changed a preference", name(*account)),
            Event::Closed { account, .. } => format!("{} closed or reopened a DM", name(*account)),
            Event::Pins { .. } => "pins changed".into(),
            Event::Saved { account, .. } => format!("{} saved something", name(*account)),
            Event::Reaction { seq, .. } => format!("reaction to {seq}"),
            Event::AccountChanged { account, .. } => format!("{} changed", name(*account)),
            Event::AccountRenamed { account, .. } => format!("{} was renamed", name(*account)),
            Event::ChannelDeleted { conversation, .. } => format!("channel {conversation} deleted"),
            Event::MadePrivate { conversation, .. } => format!("channel {conversation} is private"),
            Event::Thread { seq, .. } => format!("thread {seq} changed"),
            Event::ReadAll { account, .. } => format!("{} read everything", name(*account)),
            Event::TeamChanged { .. } => "team renamed".into(),
            Event::InviteAccepted { account, .. } => format!("{} used an invite", name(*account)),
            Event::ImportEnded { .. } => "import ended".into(),
            Event::Emoji { .. } => "custom emoji changed".into(),
        };
        let recipients: Vec<_> = state
            .accounts
            .names()
            .iter()
            .filter(|(_, id)| state.sees(**id, event))
            .map(|(name, _)| name.as_str())
            .collect();
        format!("  delivered to {}: {what}\n", recipients.join(" "))
    }

    fn query(&self, actor: &str, words: &Words<'_>) -> Result<String, Rejection> {
        let (world, state) = (&self.world, &self.world.state);
        let me = world.id(actor);
        let limit = words.number("limit").map_or(50, |limit| usize::try_from(limit).unwrap());
        let after = words.keyed.get("after").copied();
        let mut out = String::new();
        match words.at(1) {
            "users" => {
                let page = state.accounts(crate::AccountId(1), words.at(2), after, limit)?;
                for item in page.items {
                    let deleted = if item.deleted { ", deleted" } else { "" };
                    out += &format!("{} ({}{deleted})\n", item.name, item.role.as_str());
                }
                out += &page.next.map_or_else(String::new, |next| format!("more after {next}\n"));
            }
            "channels" => {
                let page = state.channels(me, words.at(2), after, limit)?;
                for item in page.items {
                    out += &format!("{} [{}]", item.name, item.topic);
                    out += if item.private { " private" } else { "" };
                    out += if item.joined { " joined" } else { "" };
                    out += &format!(", members {}, last seq {}\n", item.members, item.last_seq);
                }
                out += &page.next.map_or_else(String::new, |next| format!("more after {next}\n"));
            }
            "members" => {
                let page = state.members(me, words.at(2).trim_start_matches('#'), after, limit)?;
                for (item, is_moderator) in page.items {
                    out += &format!(
                        "{}{}\n",
                        item.name,
                        if is_moderator { ", moderator" } else { "" }
                    );
                }
                out += &page.next.map_or_else(String::new, |next| format!("more after {next}\n"));
            }
            "sessions" => {
                for item in state.sessions(me, world.clock_us) {
                    let left_us = item.expires_us - world.clock_us;
                    out += &format!("session {}: {} h left\n", item.id, left_us / 3_600_000_000);
                }
            }
            "inbox" => {
                let page = state.inbox(me, words.number("before"), limit)?;
                for item in page.items {
                    let last = item.last.map_or(0, |last| last.seq);
                    out += &format!(
                        "{}: unread {}, read up to {} of {last}\n",
                        item.conversation, item.unread, item.read_upto
                    );
                }
                out += &page.next.map_or_else(String::new, |next| format!("more before {next}\n"));
                out += &format!("unread in all {}\n", state.unread(me));
            }
            "missed" => {
                let cursor = words.at(2).parse().unwrap();
                for post in state.backlog(me, cursor).page(state, limit) {
                    out += &self.show(actor, &post);
                }
            }
            "read" => out += &self.read(actor, words, limit)?,
            other => panic!("no such step: {other}"),
        }
        Ok(out)
    }

    fn read(&self, actor: &str, words: &Words<'_>, limit: usize) -> Result<String, Rejection> {
        let window = match (words.number("before"), words.number("after"), words.number("around")) {
            (Some(seq), ..) => Window::Before(seq),
            (_, Some(seq), _) => Window::After(seq),
            (.., Some(seq)) => Window::Around(seq),
            _ => Window::Newest,
        };
        let to = target(words.at(2));
        let page = self.world.state.history_with(self.world.id(actor), &to, window, limit)?;
        let mut out = String::new();
        for post in &page.items {
            out += &self.show(actor, post);
        }
        out += &format!("{}..{}", page.first, page.last);
        out += if page.more_before { ", more before" } else { "" };
        out += if page.more_after { ", more after" } else { "" };
        Ok(out + "\n")
    }

    fn show(&self, actor: &str, post: &MessageMeta) -> String {
        let entry = |index: u64| &self.world.log[usize::try_from(index).unwrap() - 1];
        let view = self.world.state.view(self.world.id(actor), post, post.body.map(entry)).unwrap();
        let what = view.content.map_or_else(
            || format!("{}, deleted", view.author),
            |content| {
                let reply =
                    content.reply_to.map_or_else(String::new, |id| format!(" (replies to {id})"));
                let edited = if content.edited { " (edited)" } else { "" };
                format!("{}: {}{reply}{edited}", view.author, content.text)
            },
        );
        format!("{} {} #{} {what}\n", view.conversation, view.seq, view.id)
    }
}

fn format_response(response: CommandResponse) -> String {
    match response {
        CommandResponse::Registered { account, role, session, .. } => {
            format!("account {account}, {}, session {session}", role.as_str())
        }
        CommandResponse::LoggedIn { account, session, .. } => {
            format!("account {account}, session {session}")
        }
        CommandResponse::LoggedOut { session } => format!("session {session} ended"),
        CommandResponse::ChannelCreated { conversation } => format!("conversation {conversation}"),
        CommandResponse::Joined { conversation } => format!("member of {conversation}"),
        CommandResponse::Left { conversation } | CommandResponse::Removed { conversation, .. } => {
            format!("no member of {conversation}")
        }
        CommandResponse::Invited { conversation, account } => {
            format!("{account} is member of {conversation}")
        }
        CommandResponse::Sent { conversation, seq, id, .. } => {
            format!("sent {id} as {seq} of conversation {conversation}")
        }
        CommandResponse::Marked { conversation, upto } => {
            format!("{conversation} is read up to {upto}")
        }
        CommandResponse::SettingChanged | CommandResponse::PasswordSet => "set".into(),
        CommandResponse::Edited { id, .. } => format!("{id} edited"),
        CommandResponse::Deleted { id, only_for_me, .. } => {
            format!("{id} deleted{}", if only_for_me { " for oneself" } else { "" })
        }
        CommandResponse::AccountDeleted { account } => format!("account {account} deleted"),
        CommandResponse::TokenOpened { session, .. } => format!("token of session {session}"),
        CommandResponse::TokenCreated { token } => format!("API token {token}"),
        CommandResponse::Changed { id, .. } => format!("{id} changed"),
        CommandResponse::ChannelDeleted { conversation } => {
            format!("channel {conversation} deleted")
        }
        CommandResponse::Subscribed { subscription } => format!("device {}", subscription.0),
        CommandResponse::Scheduled { id } => format!("scheduled {id}"),
        CommandResponse::ImportBegun { import } => format!("import {}", import.0),
        CommandResponse::StepApplied { .. } => "step applied".into(),
        CommandResponse::ClaimLinksIssued { .. } => "claim links issued".into(),
        CommandResponse::SessionKept { .. } => "session kept".into(),
        CommandResponse::InviteMade { invite, .. } => format!("invitation {invite}"),
        CommandResponse::ResetOpened { account, .. } => format!("link for account {account}"),
        CommandResponse::FileBegun { file } => format!("file {file}"),
        CommandResponse::ChunkAdded { file, upto } => format!("file {file} up to {upto}"),
    }
}

fn refusal(rejection: Rejection) -> String {
    format!("rejected: {}\n", rejection.code())
}

fn duration_us(text: &str) -> u64 {
    let text = text.trim_start_matches('+');
    let (number, unit_us) = match text.strip_suffix('d') {
        Some(days) => (days, DAY_US),
        None => (text.trim_end_matches('s'), SECOND_US),
    };
    number.parse::<u64>().unwrap() * unit_us
}
