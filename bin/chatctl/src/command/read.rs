//! `read`: prints a conversation, a thread, or all unread messages.
//!
//! Unread messages are shown oldest first across all conversations. A user's own messages are never unread.

use std::collections::{BTreeMap, VecDeque};

use clap::Args;

use crate::{
    Client, ClientError, History, HistoryQuery, Message, PAGE_ITEMS_MAX, Target,
    app::App,
    command::{inbox, messages::with_message_id},
};

const LIMIT_DEFAULT: u64 = 50;

#[derive(Args, Debug)]
pub(crate) struct ReadArgs {
    /// @user or '#channel'; if omitted, shows all unread messages
    to: Option<Target>,
    /// Show only unread messages
    #[arg(long)]
    unread: bool,
    /// Maximum number of messages; defaults to 50, or to no limit for unread messages
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    limit: Option<u64>,
    /// Show messages before this sequence number
    #[arg(long, value_name = "SEQ", requires = "to", conflicts_with = "unread")]
    before: Option<u64>,
    /// Show messages after this sequence number
    #[arg(long, value_name = "SEQ", requires = "to", conflicts_with_all = ["before", "unread"])]
    after: Option<u64>,
    /// Show only the thread that contains this message
    #[arg(long, value_name = "ID", requires = "to", conflicts_with_all = ["unread", "mark"])]
    thread: Option<u64>,
    /// Omit replies that were sent only to their thread
    #[arg(long, requires = "to", conflicts_with_all = ["unread", "thread"])]
    collapsed: bool,
    /// Mark the messages shown as read
    #[arg(long)]
    mark: bool,
}

pub(super) async fn read(app: &App, args: ReadArgs) -> Result<(), ClientError> {
    let mut printer = Printer { app, mark: args.mark, upto: BTreeMap::new() };
    match &args.to {
        None => unread(app, None, args.limit, &mut printer).await?,
        Some(to) if args.unread => unread(app, Some(to), args.limit, &mut printer).await?,
        Some(to) => print_history(app, to, &args, &mut printer).await?,
    }
    printer.mark_read().await
}

/// The part of a conversation to read.
#[derive(Clone, Copy, Debug)]
enum View {
    All,
    /// Without thread-only replies.
    Collapsed,
    /// The thread that contains this sequence number.
    Thread(u64),
}

/// Prints messages and tracks the last one shown per conversation.
struct Printer<'a> {
    app: &'a App,
    mark: bool,
    upto: BTreeMap<String, u64>,
}

impl Printer<'_> {
    fn message(&mut self, message: &Message) -> Result<(), ClientError> {
        self.app.output.message(message)?;
        if self.mark {
            let upto = self.upto.entry(message.conversation.clone()).or_default();
            *upto = message.seq.max(*upto);
        }
        Ok(())
    }

    async fn mark_read(self) -> Result<(), ClientError> {
        for (conversation, upto) in &self.upto {
            self.app.client()?.mark_read(&conversation.parse()?, *upto).await?;
        }
        Ok(())
    }
}

/// Prints the newest messages of a conversation, or those before or after a sequence number.
async fn print_history(
    app: &App,
    to: &Target,
    args: &ReadArgs,
    printer: &mut Printer<'_>,
) -> Result<(), ClientError> {
    let client = app.client()?;
    let view = match args.thread {
        Some(id) => {
            View::Thread(client.message(id).await.map_err(|error| with_message_id(id, error))?.seq)
        }
        None if args.collapsed => View::Collapsed,
        None => View::All,
    };
    let mut left = args.limit.unwrap_or(LIMIT_DEFAULT);
    if let Some(after) = args.after {
        let mut pages = Pages { view, ..Pages::new(client, to.clone(), after) };
        while left > 0 {
            let Some(message) = pages.next(left).await? else { break };
            printer.message(&message)?;
            left -= 1;
        }
        return Ok(());
    }
    let mut newest_last = VecDeque::new();
    let mut before = args.before;
    while left > 0 {
        let limit = Some(left.min(PAGE_ITEMS_MAX));
        let page =
            fetch_page(client, to, view, HistoryQuery { before, after: None, limit }).await?;
        before = page.items.first().map(|message| message.seq);
        left = left.saturating_sub(u64::try_from(page.items.len()).unwrap_or(u64::MAX));
        page.items.into_iter().rev().for_each(|message| newest_last.push_front(message));
        if !page.more_before || before.is_none() {
            break;
        }
    }
    newest_last.iter().try_for_each(|message| printer.message(message))?;
    let older = before.filter(|before| *before > 1 && args.thread.is_none());
    if let Some(before) = older.filter(|_| app.output.is_terminal()) {
        let collapsed = if args.collapsed { " --collapsed" } else { "" };
        app.output
            .note(&format!("older messages: chatctl read '{to}'{collapsed} --before {before}"));
    }
    Ok(())
}

/// Prints the unread messages of one or all conversations, merged by id, which is log order.
async fn unread(
    app: &App,
    only: Option<&Target>,
    limit: Option<u64>,
    printer: &mut Printer<'_>,
) -> Result<(), ClientError> {
    let (client, me) = (app.client()?, app.username().await?);
    let conversations = match only {
        Some(target) => Vec::from_iter(inbox::conversation(app, target).await?),
        None => inbox::all_conversations(client).await?,
    };
    let (mut heads, mut left) = (BTreeMap::new(), limit.unwrap_or(u64::MAX));
    for conversation in conversations.into_iter().filter(|it| it.unread > 0) {
        let of: Target = conversation.conversation.parse()?;
        let mut pages = Pages::new(client, of, conversation.read_upto);
        if let Some(message) = pages.next(left).await? {
            heads.insert(message.id, (message, pages));
        }
    }
    while left > 0 {
        let Some((_, (message, mut pages))) = heads.pop_first() else { break };
        if message.author != me && !message.deleted {
            printer.message(&message)?;
            left -= 1;
        }
        if let Some(next) = pages.next(left).await? {
            heads.insert(next.id, (next, pages));
        }
    }
    Ok(())
}

/// Paginates through a conversation after a sequence number.
struct Pages<'a> {
    client: &'a Client,
    of: Target,
    view: View,
    after: u64,
    items: VecDeque<Message>,
    more: bool,
    is_started: bool,
}

impl<'a> Pages<'a> {
    fn new(client: &'a Client, of: Target, after: u64) -> Self {
        Self {
            client,
            of,
            view: View::All,
            after,
            items: VecDeque::new(),
            more: true,
            is_started: false,
        }
    }

    /// `left` is the number of messages that may still be shown, including this one.
    async fn next(&mut self, left: u64) -> Result<Option<Message>, ClientError> {
        if self.items.is_empty() && self.more && left > 0 {
            // A second page is needed if messages are not shown, and there may be many of those.
            let limit = if self.is_started { PAGE_ITEMS_MAX } else { left.min(PAGE_ITEMS_MAX) };
            let query = HistoryQuery { before: None, after: Some(self.after), limit: Some(limit) };
            self.is_started = true;
            let page = fetch_page(self.client, &self.of, self.view, query).await?;
            self.more = page.more_after;
            self.items = page.items.into();
        }
        let next = self.items.pop_front();
        if let Some(message) = &next {
            self.after = message.seq;
        }
        Ok(next)
    }
}

async fn fetch_page(
    client: &Client,
    of: &Target,
    view: View,
    query: HistoryQuery,
) -> Result<History, ClientError> {
    match view {
        View::All => client.history(of, query).await,
        View::Collapsed => Ok(client.collapsed_history(of, query).await?.page),
        View::Thread(seq) => client.thread(of, seq, query).await,
    }
}
