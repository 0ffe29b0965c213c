//! Fuzz targets for the importer: zip archives, Slack and Mattermost exports, and the mapping file.
//!
//! An accepted export is also planned, and each step is checked against the limits of the fold.

use std::{
    collections::BTreeMap,
    io::{self, Cursor, Read, Write},
    ops::ControlFlow,
};

use chat::{
    AccountId, ConversationId, FileId,
    bots::cards,
    import::{ImportId, NewMessage, STEP_ACCOUNTS_MAX, SourcedStep, Step},
    limits,
};
use importer::{
    archive::{Export, Format},
    error::ImportError,
    mapping::Mapping,
    mattermost,
    model::{Directory, Message, Names, Skipped},
    plan::{Assigned, Options, Plan},
    slack,
    source::{self, Source},
};
use tempfile::NamedTempFile;
use zip::{CompressionMethod, ZipWriter, write::SimpleFileOptions};

use super::Target;

pub(super) const ZIP: Target = Target {
    name: "import_zip",
    run: read_zip,
    seeds: || [CompressionMethod::Stored, CompressionMethod::Deflated].map(zip_seed).into(),
    allocation_max,
    rounds: 500,
};

pub(super) const SLACK: Target = Target {
    name: "import_slack",
    run: |bytes| {
        let files = SLACK_FILES.map(|(path, _)| path).into_iter().zip(bytes.split(|it| *it == 0));
        plan(Format::Slack, files, &Mapping::default()).is_ok()
    },
    seeds: || vec![SLACK_FILES.map(|(_, text)| text).join("\0").into()],
    allocation_max,
    rounds: 400,
};

pub(super) const MATTERMOST: Target = Target {
    name: "import_mattermost",
    run: |bytes| plan_mattermost(bytes, &Mapping::default()),
    seeds: || vec![JSONL.into()],
    allocation_max,
    rounds: 400,
};

pub(super) const MAPPING: Target = Target {
    name: "import_mapping",
    run: |bytes| {
        let mut file = NamedTempFile::new().expect("a temporary file");
        file.write_all(bytes).expect("a writable file");
        Mapping::read(file.path()).is_ok_and(|mapping| plan_mattermost(JSONL.as_bytes(), &mapping))
    },
    seeds: || vec![MAPPING_FILE.into()],
    allocation_max,
    rounds: 300,
};

/// The time of the import: 2030-01-01.
const NOW_US: u64 = 1_893_456_000_000_000;

/// The files of a Slack export, with their contents in the seed. In an input, NUL separates them.
const SLACK_FILES: [(&str, &str); 6] = [
    ("users.json", r#"[{"id":"U1","name":"ann"},{"id":"U2","name":"Zoë","deleted":true}]"#),
    ("channels.json", r#"[{"id":"C1","name":"ops","members":["U1"],"topic":{"value":"a\nb"}}]"#),
    ("dms.json", r#"[{"id":"D1","members":["U1","U2"]}]"#),
    (
        "ops/2020-09-13.json",
        r#"[{"type":"message","user":"U1","ts":"1600000000.000100","thread_ts":"1600000000.000100",
"text":"*Look* <@U2> <#C1|ops> <!here> <https://example.org|this> `code` :smile: &amp; the rest",
"reactions":[{"name":"+1::skin-tone-2","users":["U1","U3"]}],"pinned_to":["C1"],
"files":[{"id":"F1","name":"a.txt"},{"id":"F2","url_private":"https://files.example/b?t=x"}]},
{"type":"message","subtype":"thread_broadcast","user":"U2","text":"yes","ts":"1600000001.000000",
"thread_ts":"1600000000.000100","edited":{}},
{"type":"message","subtype":"bot_message","bot_id":"B1","username":"CI","ts":"1600000002.000000",
"thread_ts":"1500000000.000000","attachments":[{"title":"Build","text":"failed","color":"danger"}]}]"#,
    ),
    (
        "D1/2020-09-13.json",
        r#"[{"type":"message","user":"U2","text":"hi","ts":"1600000000.000100"}]"#,
    ),
    ("__uploads/F1/a.txt", "content"),
];

const JSONL: &str = concat!(
    r#"{"type":"version","version":1}
{"type":"channel","channel":{"team":"t","name":"ops","display_name":"Opérations","type":"O","header":"a\nb"}}
{"type":"user","user":{"username":"ann","teams":[{"name":"t","channels":[{"name":"ops"}]}]}}
{"type":"direct_channel","direct_channel":{"members":["ann","bob"]}}
{"type":"direct_post","direct_post":{"channel_members":["ann","bob"],"user":"bob","message":"hi","create_at":9}}
{"type":"post","post":{"team":"t","channel":"ops","user":"ann","create_at":1600000000000,"is_pinned":true,"#,
    r#""message":"**Look** @bob ~ops [this](https://example.org) `code` :smile: \u0000 and the rest","#,
    r#""attachments":[{"path":"a.txt"},{"path":"../b"}],"reactions":[{"user":"bob","emoji_name":"+1"}],"#,
    r#""replies":[{"user":"bob","create_at":1500000000000,"props":{"from_webhook":"true","#,
    r#""override_username":"CI","attachments":[{"title":"Build","fields":[{"value":"@ann"}]}]}}]}}"#,
);

const MAPPING_FILE: &str = r#"# Names for the import.
[users.ann]
name = "ann.lee"
merge = true
original = "ann (Ann Lee)"
[conversations."t/ops"]
name = "operations"
[conversations."direct:ann,bob"]
skip = true
"#;

/// A few bytes of JSON can become a message or a card. The constant covers the buffers for unpacking and sorting.
const fn allocation_max(len: usize) -> usize {
    256 * len + (1 << 20)
}

fn zip_seed(method: CompressionMethod) -> Vec<u8> {
    let write = || {
        let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
        let options = SimpleFileOptions::default().compression_method(method);
        for (path, is_zip64) in [("a/users.json", false), ("a/é/1.json", true), ("../b", false)] {
            zip.start_file(path, options.large_file(is_zip64))?;
            zip.write_all(b"[{},{},{},{}]")?;
        }
        zip.add_symlink("a/link", "users.json", options)?;
        zip.finish()
    };
    write().expect("a zip archive in memory").into_inner()
}

/// Checks that every path stays inside the archive, and that no file yields more than its stated size.
fn read_zip(bytes: &[u8]) -> bool {
    let Ok(mut source) = Source::from_zip_bytes(bytes) else { return false };
    let paths: Vec<String> = source.paths().map(str::to_owned).collect();
    assert!(paths.is_sorted());
    for path in paths {
        assert!(!path.starts_with('/') && path.split('/').all(|part| part != ".."), "{path}");
        // Without its enclosing directory, a path can look like one with a drive letter.
        let Some(size) = source::normalize(&path).and_then(|path| source.size(&path)) else {
            continue;
        };
        let Ok(file) = source.read(&path) else { continue };
        let copied = io::copy(&mut file.take(size.saturating_add(1)), &mut io::sink());
        assert!(copied.ok().is_none_or(|copied| copied == size));
    }
    true
}

/// An export in memory.
struct Parsed {
    format: Format,
    source: Source,
    directory: Directory,
}

impl Export for Parsed {
    fn directory(&self) -> &Directory {
        &self.directory
    }

    fn messages(
        &mut self,
        names: &Names,
        sink: &mut dyn FnMut(Message) -> Result<(), ImportError>,
    ) -> Result<Skipped, ImportError> {
        let parse = match self.format {
            Format::Slack => slack::messages,
            Format::Mattermost => mattermost::messages,
        };
        let mut skipped = Skipped::default();
        parse(&mut self.source, &self.directory, names, &mut skipped, sink)?;
        Ok(skipped)
    }
}

fn plan_mattermost(jsonl: &[u8], mapping: &Mapping) -> bool {
    plan(
        Format::Mattermost,
        [("import.jsonl", jsonl), ("data/a.txt", "content".as_bytes())],
        mapping,
    )
    .is_ok()
}

/// Parses and plans an export, and checks all steps. Each account and conversation gets its position as its id.
fn plan<'a>(
    format: Format,
    files: impl IntoIterator<Item = (&'a str, &'a [u8])>,
    mapping: &Mapping,
) -> Result<(), ImportError> {
    let (mut source, mut skipped) = (Source::from_entries(files)?, Skipped::default());
    let directory = match format {
        Format::Slack => slack::directory(&mut source, &mut skipped),
        Format::Mattermost => mattermost::directory(&mut source, &mut skipped),
    }?;
    let mut export = Parsed { format, source, directory };
    let mut plan = Plan::new(
        &mut export,
        mapping,
        Options { download_files: false, separate: false, now_us: NOW_US },
    )?;

    let mut checker = Checker::default();
    plan.account_steps(ImportId(0), "owner").into_iter().for_each(|step| checker.check(step));
    let conversations = plan.conversation_steps(ImportId(0), &checker.accounts, |_| false);
    conversations.into_iter().for_each(|step| checker.check(step));
    let (accounts, conversations) = (checker.accounts.clone(), checker.conversations.clone());
    let assigned = Assigned {
        accounts,
        conversations,
        began_us: NOW_US,
        import: ImportId(0),
        earlier: Vec::new(),
    };
    plan.history_steps(&mut export, &assigned, &mut |step| {
        checker.check(step.complete(|file| file.bytes.map(FileId)));
        ControlFlow::Continue(())
    })
}

/// The state that the steps so far have created.
#[derive(Default)]
struct Checker {
    accounts: Vec<(AccountId, String)>,
    conversations: Vec<(ConversationId, Option<String>)>,
    /// The `seq` and time of the last message in each locked conversation.
    ends: BTreeMap<ConversationId, (u64, u64)>,
}

impl Checker {
    fn check(&mut self, (step, origin): SourcedStep) {
        assert_eq!(origin.check(&step), Ok(()));
        match step {
            Step::Account(account) => {
                assert!(limits::is_name(&account.name) && !limits::is_everyone(&account.name));
                let display_name = &account.display_name;
                assert!(display_name.is_empty() || limits::display_name(display_name).is_ok());
                self.accounts.push((AccountId(self.accounts.len() as u64), account.name));
            }
            Step::Conversation(new) => {
                assert!(limits::is_name(&new.name) && limits::topic(&new.topic).is_ok());
                self.check_accounts(&new.members);
                let id = ConversationId(self.conversations.len() as u64);
                self.conversations.push((id, Some(new.name)));
                self.ends.insert(id, (0, 0));
            }
            Step::Members { accounts, .. } => self.check_accounts(&accounts),
            Step::Message(message) => self.check_message(&message),
            Step::Reactions { conversation, seq, emoji, accounts } => {
                assert!((1..=self.ends[&conversation].0).contains(&seq));
                assert_eq!(limits::reaction(&emoji), Ok(()));
                self.check_accounts(&accounts);
            }
            Step::Unlock { conversation } => assert!(self.ends.remove(&conversation).is_some()),
            Step::Finish => {}
        }
    }

    fn check_accounts(&self, accounts: &[AccountId]) {
        assert!(accounts.len() <= STEP_ACCOUNTS_MAX);
        assert!(accounts.iter().all(|account| account.0 < self.accounts.len() as u64));
    }

    fn check_message(&mut self, message: &NewMessage) {
        let NewMessage { conversation, seq, author, time_us, ref text, .. } = *message;
        let previous = self.ends.insert(conversation, (seq, time_us));
        let (last_seq, last_us) = previous.expect("the conversation is locked");
        assert!(seq == last_seq + 1 && time_us > last_us);
        assert!(message.reply_to.is_none_or(|root| (1..seq).contains(&root)));
        assert!(!message.thread_only || message.reply_to.is_some());
        assert_eq!(limits::caption(text), Ok(()));
        assert!(cards::are_valid(&message.cards, text));
        self.check_accounts(&[author]);
    }
}
