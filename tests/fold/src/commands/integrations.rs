//! Bots, tokens and webhooks, and the commands that nodes propose themselves.

use chat::{
    Action, Body, BotAction, MessageAction, Posting, SessionId, SystemAction, Target,
    acme::{AcmeCertificate, AcmeRecord, CHAIN_CERTIFICATES_MAX, ITEM_BYTES_MAX},
    api_tokens::{LABEL_BYTES_MAX, NewToken},
    bots::{
        blocks::{Blocks, SOURCE_BYTES_MAX},
        cards::{BotPost, Byline, CARDS_MAX, Card, Span},
        incoming::NewHook,
        layout::{BUTTON_LABEL_BYTES_MAX, BUTTONS_MAX, Button, Layout},
        outgoing::{Attempt, ENDPOINT_BYTES_MAX, TRIGGER_WORD_BYTES_MAX, Trigger, WEBHOOKS_MAX},
        slash_commands::{DESCRIPTION_BYTES_MAX, SetSlashCommand},
        sockets::{METHOD_BYTES_MAX, Position, Progress, SocketId, SocketStep, UNACKNOWLEDGED_MAX},
    },
    delivery::{DELIVERY_STREAMS_MAX, Delivered, StreamId},
    email::AlertTime,
    limits::{
        DAY_US, DISPLAY_NAME_BYTES_MAX, DISPLAY_NAME_CHARS_MAX, LEVEL_15, MENTIONS_MAX,
        REASON_BYTES_MAX, SECOND_US, TEXT_BYTES_MAX,
    },
    offsite::{self, DAMAGED_MAX, OffsiteStep, TARGET_BYTES_MAX, Upload},
    push::{PUBLIC_KEY_BYTES, Pushed, SEALED_BYTES_MAX, VapidKey},
    sso::{self, REFRESH_TOKEN_BYTES_MAX, Rechecked},
    uncertain_time::{Confirmation, UncertainTime},
    uptime::{Uptime, UptimeTable},
};

use crate::draw::Draw;

recipes!(BOTS: BotAction, |d|
    2 => Create { name: d.name(), display_name: d.text(DISPLAY_NAME_BYTES_MAX) },
    1 => Delete { bot: d.bot() },
    1 => Transfer { bot: d.bot(), manager: d.user_where(|state, id| state.bots(id).is_ok()) },
    4 => CreateToken(NewToken {
        bot: d.maybe(Draw::bot),
        label: d.text(LABEL_BYTES_MAX),
        can_write: !d.one_in(4),
        lifetime_us: d.maybe(Draw::duration_us),
        token_hash: d.new_token(),
    }),
    3 => RevokeToken { token: d.any(d.state.api_tokens(d.focus.actor, SessionId(0), 4, 0).iter().map(|it| it.id)) },
    3 => CreateHook(NewHook {
        channel: d.channel(),
        label: d.text(LABEL_BYTES_MAX),
        bot: d.maybe(Draw::bot),
        token_hash: d.new_token(),
    }),
    1 => RevokeHook { hook: d.any(d.state.hooks(d.focus.actor, SessionId(0), 4).iter().flatten().map(|it| it.id)) },
    6 => Post(bot_post(d)),
    6 => PostWithByline(
        bot_post(d),
        Box::new(Byline { sender: d.name(), command: d.maybe(|d| (d.account(), d.name())) })
    ),
    4 => SetWebhook {
        bot: d.bot(),
        trigger: {
            let word = d.text(TRIGGER_WORD_BYTES_MAX);
            d.one_of([Trigger::All, Trigger::Mention, Trigger::Word(word)])
        },
        endpoint: d.sealed(ENDPOINT_BYTES_MAX),
    },
    1 => RemoveWebhook { bot: d.bot() },
    1 => PauseWebhook { bot: d.bot(), paused: d.one_in(2) },
    2 => SetCommand(SetSlashCommand {
        name: d.name(),
        bot: d.bot(),
        description: d.text(DESCRIPTION_BYTES_MAX),
        endpoint: d.sealed(ENDPOINT_BYTES_MAX),
    }),
    1 => RemoveCommand { name: d.any(d.state.slash_commands().map(|(name, _)| name)).into() },
);

recipes!(OFFSITE: OffsiteStep, |d|
    3 => On(d.about(d.state.offsite().revision), offsite::Setting {
        series: [d.one_of([1, 1, 2]); 8],
        target: d.sealed(TARGET_BYTES_MAX),
        every_s: d.one_of([3_600, 3_600, 3_600, 0]),
        keep: 48,
        bytes_per_s: d.one_of([1, u64::MAX]),
    }),
    1 => Off(d.about(d.state.offsite().revision)),
    4 => Uploaded(d.about(d.state.offsite().revision), d.state.offsite().series.newest, Upload {
        name: (d.about(d.state.applied()), [1; 16]),
        point: d.maybe(|d| (d.now_us, u64::MAX)),
        broken_pieces: d.one_of([0, 1, u64::MAX]),
        has_conflict: d.one_in(8),
    }),
    2 => Damaged(
        d.about(d.state.offsite().revision),
        d.state.offsite().series.newest.unwrap_or_default(),
        d.list(DAMAGED_MAX, |_| [2; 16])
    ),
);

recipes!(SYSTEM: SystemAction, |d|
    3 => HoldOverdue {},
    2 => CleanUp({
        let due = d.state.cleanup_due();
        if let Some(SystemAction::CleanUp(cursor)) = due { cursor } else { chat::cleanup::CleanupCursor::Files(chat::FileId(0)) }
    }),
    8 => Socket(d.any_bot(), d.socket_step()),
    1 => EndGuest(d.focus.other),
    2 => UncertainTime({
        let open_us = d.state.uncertain_since_us().unwrap_or_else(|| d.state.time_us());
        let since_us = open_us + d.one_of([0, 0, 1]);
        let end = Confirmation { at_us: since_us + 60 * SECOND_US, lag_us: d.one_of([0, SECOND_US, u64::MAX]) };
        UncertainTime { since_us, end: (!d.one_in(4)).then_some(end) }
    }),
    4 => Uptime(d.uptime()),
    1 => Alert(AlertTime { from_us: d.about(d.state.alerted_us()), to_us: d.one_of([0, d.now_us]) }),
    1 => NodeId(d.one_of([0, 1, 5, 7, u64::MAX])),
    1 => BindOldTokens([d.one_of([0, 1]); 32]),
    2 => Rescue(d.focus.other, d.link()),
    4 => Offsite(Box::new(d.variant(OFFSITE))),
    10 => Mail(d.variant(super::email::STEPS)),
    2 => LastCheck(d.any(d.state.rechecked_accounts()), d.maybe(|d| d.text(REASON_BYTES_MAX))),
    1 => Preview(d.own_links().map_or(0, |it| it.body), d.preview_result()),
    2 => MailFailure(d.mail_key(), d.maybe(|d| d.text(REASON_BYTES_MAX))),
    4 => DirectoryEntry({
        let identity = d.identity();
        let account = d.state.sso_account(&identity, None, 0).unwrap_or(d.focus.actor);
        let display_name = d.maybe(|d| d.text(DISPLAY_NAME_CHARS_MAX));
        Box::new(sso::DirectoryEntry { account, identity, display_name, address: d.maybe(Draw::address) })
    }),
    4 => Rechecked({
        let account = d.any(d.state.rechecked_accounts());
        let redeemed = d.state.refresh_token(account).map_or([0; 12], |it| it.nonce);
        Rechecked { account, redeemed, successor: d.maybe(|d| d.sealed(REFRESH_TOKEN_BYTES_MAX)) }
    }),
    3 => EndUndoPeriod(d.pending_action()),
    3 => RestartUndoPeriods {},
    6 => Repeat(d.repeat_due()),
    2 => ExpireScheduled(d.state.author_of_expired_item(d.now_us).unwrap_or(d.focus.actor)),
    1 => Acme(Box::new(AcmeRecord {
        revision: d.about(d.state.acme().revision + 1),
        account: d.maybe(|d| d.sealed(ITEM_BYTES_MAX)),
        certificate: d.maybe(Draw::certificate),
        ..AcmeRecord::default()
    })),
    1 => Delivered(Delivered {
        as_of: d.about(d.state.applied()),
        cursors: d.list(DELIVERY_STREAMS_MAX, |d| (d.stream(), d.about(d.state.applied()))),
    }),
    1 => BackupTaken { by: d.maybe(Draw::account), node: 1, index: d.about(d.state.applied()) },
    1 => WebhookAttempts(d.list(WEBHOOKS_MAX, |d| (d.stream(), d.one_of([Attempt::Status(200), Attempt::Timeout])))),
    1 => PushKey(VapidKey {
        public: vec![4; d.length(PUBLIC_KEY_BYTES, PUBLIC_KEY_BYTES)],
        private: d.sealed(SEALED_BYTES_MAX),
    }),
    1 => Pushed(Pushed { upto: d.about(d.state.applied()), gone: d.list(4, |d| (d.focus.actor, d.subscription())) }),
);

impl Draw<'_> {
    pub(super) fn card(&mut self) -> Card {
        let end = if self.one_in(24) { u16::MAX } else { 1 };
        Card { title: Span { start: 0, end }, ..Card::default() }
    }

    /// Sometimes draws the next step towards a message with a layout, which needs a bot with a token that can write.
    pub(super) fn layout_step(&mut self) -> Option<Body> {
        let (state, actor) = (self.state, self.focus.actor);
        (state.data_level() >= LEVEL_15 && self.favored & 2 == 2).then_some(())?;
        let bot = state
            .bots(actor)
            .ok()?
            .into_iter()
            .find(|bot| state.managed_bot(actor, &bot.name).is_ok())?;
        let tokens = state.api_tokens(actor, SessionId(0), usize::MAX, self.now_us);
        let Some(token) =
            tokens.iter().find(|it| it.can_write && it.bot.as_ref() == Some(&bot.name))
        else {
            let (label, token_hash) = ("bot".into(), self.new_token());
            let new = NewToken {
                bot: Some(bot.name),
                label,
                can_write: true,
                lifetime_us: None,
                token_hash,
            };
            let action = Action::Bot(BotAction::CreateToken(new));
            return Some(Body::Act { account: actor, session: self.session(), action });
        };
        let (to, text, layout) =
            (Target::User(state.name(actor)?), self.text(TEXT_BYTES_MAX), self.layout());
        let last =
            state.message_until(bot.id, &to, u64::MAX).ok().flatten().filter(|_| self.one_in(2));
        let posting = Posting { to, text: text.clone(), ..self.posting() };
        let (kind, action) = match (last.map(|it| it.id), self.one_in(2).then(|| self.blocks())) {
            (Some(message), None) => (
                "MessageAction::EditWithLayout",
                MessageAction::EditWithLayout { message, text, layout },
            ),
            (Some(message), Some(blocks)) => (
                "MessageAction::EditWithBlocks",
                MessageAction::EditWithBlocks { message, text, layout, blocks },
            ),
            (None, None) => (
                "MessageAction::PostWithLayout",
                MessageAction::PostWithLayout { posting, thread_only: false, layout },
            ),
            (None, Some(blocks)) => (
                "MessageAction::PostWithBlocks",
                MessageAction::PostWithBlocks { posting, thread_only: false, layout, blocks },
            ),
        };
        self.kinds.push(kind);
        Some(Body::Act { account: bot.id, session: token.id, action: Action::Message(action) })
    }

    fn any_bot(&mut self) -> chat::AccountId {
        let name = self.bot();
        self.state.account_named(&name).map_or(self.focus.other, |bot| bot.id)
    }

    /// There are few socket ids, so that a step often names the active one.
    fn socket_step(&mut self) -> SocketStep {
        let [one, other] = [(); 2].map(|()| SocketId(self.rng.u64(..2)));
        let position =
            |d: &mut Self| Position { index: d.rng.u64(..=d.index() + 1), is_second: d.one_in(2) };
        // Each step replaces the list, so a rare full one would never reach a checkpoint.
        let usual = self.one_of([0, 1, 3, UNACKNOWLEDGED_MAX, UNACKNOWLEDGED_MAX]);
        let mut unacknowledged: Vec<_> =
            (0..self.length(usual, UNACKNOWLEDGED_MAX)).map(|_| position(self)).collect();
        unacknowledged.sort_unstable();
        let progress = Progress {
            upto: Position { index: self.about(self.state.applied()), is_second: true },
            unacknowledged,
        };
        let method = if self.one_in(8) {
            self.text(METHOD_BYTES_MAX)
        } else {
            format!("views.open{}", self.rng.u64(..64))
        };
        self.one_of([
            SocketStep::Open(one),
            SocketStep::TakeOver { ended: one, by: other },
            SocketStep::Acknowledge(one, progress),
            SocketStep::UnknownMethod(method),
        ])
    }

    pub(super) fn layout(&mut self) -> Box<Layout> {
        let button = |d: &mut Self| Button {
            label: d.text(BUTTON_LABEL_BYTES_MAX),
            value: d.name(),
            ..Button::default()
        };
        Box::new(Layout {
            cards: self.list(CARDS_MAX, Draw::card),
            buttons: self.list(BUTTONS_MAX, button),
            sender: self.name(),
        })
    }

    pub(super) fn blocks(&mut self) -> Box<Blocks> {
        let positions =
            if self.one_in(4) { self.list(BUTTONS_MAX, |d| d.rng.u8(..3)) } else { Vec::new() };
        Box::new(Blocks { source: self.text(SOURCE_BYTES_MAX), positions })
    }

    fn stream(&mut self) -> StreamId {
        let existing = self.any(self.state.webhooks().map(|(_, webhook)| webhook.stream.0));
        StreamId(if self.one_in(3) { self.rng.u64(..=self.index()) } else { existing })
    }

    fn certificate(&mut self) -> AcmeCertificate {
        AcmeCertificate {
            directory: self.text(ITEM_BYTES_MAX),
            name: self.name(),
            chain: self.list(CHAIN_CERTIFICATES_MAX, |d| vec![1; d.length(9, ITEM_BYTES_MAX)]),
            key: self.sealed(ITEM_BYTES_MAX),
            renew_s: self.about(1),
            expires_s: self.about(2),
        }
    }
}

fn bot_post(d: &mut Draw<'_>) -> BotPost {
    BotPost {
        conversation: d.focus.conversation,
        text: d.text(TEXT_BYTES_MAX),
        cards: d.list(CARDS_MAX, Draw::card),
        mentions: d.list(MENTIONS_MAX, Draw::account),
        everyone: d.one_in(8),
    }
}

impl Draw<'_> {
    /// Usually the time since the last `Uptime`, as on a cluster that never stops.
    pub(super) fn uptime(&mut self) -> Uptime {
        let table = self.state.uptime();
        let since_us = table.map(UptimeTable::time_us).filter(|us| *us > 0);
        let passed_us = self.now_us.saturating_sub(since_us.unwrap_or(u64::MAX));
        // After a fast clock, sessions and tokens end by the uptime before their date.
        let other_us = if self.one_in(8) { 31 * DAY_US } else { 600 * SECOND_US };
        Uptime {
            after: self.about(table.map_or(0, UptimeTable::index)),
            elapsed_us: self.one_of([passed_us, passed_us, passed_us, 0, other_us]),
            confirms: self.maybe(|d| d.one_of([0, d.now_us, u64::MAX])),
        }
    }
}
