//! Generates the Slack export of a synthetic workspace, with the bulky records and many daily files of a real one.

use std::{
    collections::BTreeMap,
    fs::File,
    io::{BufWriter, Write},
    path::Path,
};

use anyhow::Result;
use benches::filled_log::Random;
use jiff::Timestamp;
use serde_json::{Value, json};
use zip::{ZipWriter, write::SimpleFileOptions};

/// 2022-01-01T00:00:00Z.
const START_S: u64 = 1_640_995_200;
const DAY_S: u64 = 86_400;
const SECOND_US: u64 = 1_000_000;
const EMOJI: [&str; 6] = ["+1", "eyes", "tada", "heart", "white_check_mark", "wave::skin-tone-3"];

/// The size of a workspace.
#[derive(Clone, Copy, Debug)]
pub(super) struct Shape {
    pub(super) messages: u64,
    pub(super) users: u64,
    pub(super) channels: u64,
    /// Direct conversations, at most half as many as users.
    pub(super) directs: u64,
    pub(super) days: u64,
}

/// The contents of a generated export.
#[derive(Debug, Default)]
pub(super) struct Contents {
    pub(super) daily_files: u64,
    pub(super) reactions: u64,
    /// The number of messages in each channel that has any, by name.
    pub(super) channel_messages: BTreeMap<String, u64>,
}

struct Conversation {
    /// The name of its directory.
    name: String,
    is_channel: bool,
    members: Vec<u64>,
    /// The `ts` of its latest thread.
    thread: Option<String>,
}

struct Generator {
    shape: Shape,
    random: Random,
    contents: Contents,
}

/// Writes an export. The same shape always gives the same one.
pub(super) fn write(path: &Path, shape: Shape) -> Result<Contents> {
    let mut zip = ZipWriter::new(BufWriter::new(File::create(path)?));
    let mut add = |name: &str, text: &str| -> Result<()> {
        zip.start_file(name, SimpleFileOptions::default().compression_level(Some(1)))?;
        Ok(zip.write_all(text.as_bytes())?)
    };
    let mut conversations = conversations(shape);
    add("users.json", &Value::from_iter((0..shape.users).map(user)).to_string())?;
    for (file, is_channel) in [("channels.json", true), ("dms.json", false)] {
        let listed = (0..).zip(&conversations).filter(|(_, it)| it.is_channel == is_channel);
        add(file, &Value::from_iter(listed.map(|(number, it)| it.record(number))).to_string())?;
    }

    let mut generator =
        Generator { shape, random: Random::default(), contents: Contents::default() };
    for day in 0..shape.days {
        let date = Timestamp::from_second((START_S + day * DAY_S).try_into()?)?.strftime("%F");
        for (at, records) in generator.day(day, &mut conversations)? {
            let name = format!("{}/{date}.json", conversations[at].name);
            add(&name, &format!("[\n{}\n]", records.join(",\n")))?;
            generator.contents.daily_files += 1;
        }
    }
    zip.finish()?.flush()?;
    Ok(generator.contents)
}

fn user_id(number: u64) -> String {
    format!("U{number:010}")
}

fn user(number: u64) -> Value {
    let profile =
        json!({"real_name": format!("Person {number}"), "email": format!("{number}@example.org")});
    let (name, deleted) = (format!("person.{number}"), number % 20 == 19);
    json!({"id": user_id(number), "team_id": "T1", "name": name, "deleted": deleted, "profile": profile})
}

/// Returns the channels, of which the first has everybody and later ones ever fewer, then the direct conversations.
fn conversations(Shape { users, channels, directs, .. }: Shape) -> Vec<Conversation> {
    let channels = (0..channels).map(|number| {
        let members = (0..(users / (number + 1)).max(8)).map(|nth| (number * 7 + nth) % users);
        (format!("project-{number}"), true, members.collect())
    });
    let directs = (0..directs).map(|at| (format!("D{at:010}"), false, vec![2 * at, 2 * at + 1]));
    let new =
        |(name, is_channel, members)| Conversation { name, is_channel, members, thread: None };
    channels.chain(directs).map(new).collect()
}

impl Conversation {
    fn record(&self, number: u64) -> Value {
        let members: Vec<_> = self.members.iter().copied().map(user_id).collect();
        if !self.is_channel {
            return json!({"id": self.name, "created": START_S, "members": members});
        }
        let topic = json!({"value": format!("All about {}", self.name)});
        let id = format!("C{number:010}");
        json!({"id": id, "name": self.name, "created": START_S, "members": members, "topic": topic})
    }
}

impl Generator {
    /// Returns the records of one day, by conversation. A quarter of them are direct messages.
    fn day(
        &mut self,
        day: u64,
        conversations: &mut [Conversation],
    ) -> Result<BTreeMap<usize, Vec<String>>> {
        let Shape { messages, channels, directs, days, .. } = self.shape;
        let count = messages * (day + 1) / days - messages * day / days;
        let mut records = BTreeMap::<_, Vec<_>>::new();
        for nth in 0..count {
            let is_direct = self.one_in(4);
            let at = if is_direct { channels + self.zipf(directs) } else { self.zipf(channels) };
            let time_us = (START_S + day * DAY_S) * SECOND_US + nth * (DAY_S * SECOND_US / count);
            let at = usize::try_from(at)?;
            records.entry(at).or_default().push(self.message(&mut conversations[at], time_us)?);
        }
        Ok(records)
    }

    /// Returns a record. About one in five is a reply, and one in eight has reactions.
    fn message(&mut self, conversation: &mut Conversation, time_us: u64) -> Result<String> {
        let ts = format!("{}.{:06}", time_us / SECOND_US, time_us % SECOND_US);
        let author = *self.pick(&conversation.members)?;
        let (text, elements) = self.text(&conversation.members)?;
        let mut optional = String::new();
        if self.one_in(20) {
            conversation.thread = Some(ts.clone());
        }
        if let Some(root) = &conversation.thread
            && (*root == ts || self.one_in(5))
        {
            optional += &format!(r#","thread_ts":"{root}""#);
        }
        if self.one_in(30) {
            optional += &format!(r#","edited":{{"user":"{}","ts":"{ts}"}}"#, user_id(author));
        }
        if self.one_in(8) {
            optional += &format!(r#","reactions":[{}]"#, self.reaction(&conversation.members)?);
        }
        if conversation.is_channel {
            *self.contents.channel_messages.entry(conversation.name.clone()).or_default() += 1;
        }
        let user = user_id(author);
        Ok(format!(
            r#"{{"type":"message","user":"{user}","ts":"{ts}","client_msg_id":"{time_us:036x}","text":"{text}",
    "team":"T1","user_team":"T1","source_team":"T1","user_profile":{{"avatar_hash":"{author:012x}",
    "image_72":"https://avatars.example.org/{user}_72.png","real_name":"Person {author}","team":"T1",
    "name":"person.{author}","is_restricted":false,"is_ultra_restricted":false}},
    "blocks":[{{"type":"rich_text","block_id":"a","elements":[{{"type":"rich_text_section",
    "elements":[{elements}]}}]}}]{optional}}}"#
        ))
    }

    /// Returns a text in `mrkdwn`, and the same as rich text elements.
    fn text(&mut self, members: &[u64]) -> Result<(String, String)> {
        let words: Vec<_> = (0..4 + self.random.below(20)).map(|_| self.word()).collect();
        let words = words.join(" ") + " ";
        let (markup, element) = match self.random.below(20) {
            0 | 1 => {
                let id = user_id(*self.pick(members)?);
                (format!("<@{id}>"), json!({"type": "user", "user_id": id}))
            }
            2 => {
                let id = format!("C{:010}", self.zipf(self.shape.channels));
                (format!("<#{id}>"), json!({"type": "channel", "channel_id": id}))
            }
            3 => {
                let url = format!("https://example.org/{}", self.word());
                (format!("<{url}>"), json!({"type": "link", "url": url}))
            }
            4 => (":smile:".into(), json!({"type": "emoji", "name": "smile", "unicode": "1f604"})),
            5 => ("*now*".into(), json!({"type": "text", "text": "now", "style": {"bold": true}})),
            _ => {
                let element = format!(r#"{{"type":"text","text":"{words}ok"}}"#);
                return Ok((words + "ok", element));
            }
        };
        Ok((format!("{words}{markup}"), format!(r#"{{"type":"text","text":"{words}"}},{element}"#)))
    }

    fn reaction(&mut self, members: &[u64]) -> Result<Value> {
        let picked = (0..=self.zipf(6)).map(|_| self.pick(members).copied().map(user_id));
        let mut users = picked.collect::<Result<Vec<_>>>()?;
        users.sort();
        users.dedup();
        self.contents.reactions += users.len() as u64;
        Ok(json!({"name": self.pick(&EMOJI)?, "count": users.len(), "users": users}))
    }

    fn word(&mut self) -> String {
        let syllables = ["ka", "ton", "mi", "res", "lo", "pe", "shi", "und", "ar", "fel"];
        let digits = self.zipf(50_000).to_string();
        digits.bytes().map(|digit| syllables[usize::from(digit - b'0')]).collect()
    }

    /// Returns a number below `bound`. Each doubling of it is about equally likely.
    fn zipf(&mut self, bound: u64) -> u64 {
        let first = 1 << self.random.below(u64::from(bound.ilog2()) + 1);
        (first - 1 + self.random.below(first)) % bound
    }

    fn one_in(&mut self, count: u64) -> bool {
        self.random.below(count) == 0
    }

    fn pick<'a, T>(&mut self, items: &'a [T]) -> Result<&'a T> {
        Ok(&items[usize::try_from(self.random.below(items.len() as u64))?])
    }
}
