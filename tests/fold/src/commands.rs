//! The recipes for every kind of command, with their weights.

/// Defines the recipes for the variants of an enum. A variant without one does not compile.
macro_rules! recipes {
    ($table:ident: $type:ident, |$draw:ident| $($weight:literal => $variant:ident $fields:tt),+ $(,)?) => {
        pub(crate) const $table: &[crate::commands::Recipe<$type>] = &[$(crate::commands::Recipe {
            weight: $weight,
            kind: concat!(stringify!($type), "::", stringify!($variant)),
            make: |$draw| {
                let _ = &$draw;
                $type::$variant $fields
            },
        }),+];
        const _: fn(&$type) = |value| match value { $($type::$variant { .. })|+ => {} };
    };
}

mod accounts;
mod batches;
mod email;
mod imports;
mod integrations;
mod link_previews;
mod messages;
mod scheduled;
mod team;

use chat::{
    Action, Body, DeviceSignIn, FileId, FileTick, FirstFactor, Registration, Role, Setting,
    SystemAction, TeamAction, Tick,
    limits::{DEVICE_BYTES_MAX, LEVEL_15, TEXT_BYTES_MAX, TOPIC_BYTES_MAX},
    permissions::Permission,
    uptime::UptimeTable,
};

use crate::draw::Draw;

const FAVORED_FACTOR: u32 = 20;

/// An enum variant, such as `TeamAction::OpenGroup`.
pub(crate) type Kind = &'static str;

pub(crate) struct Recipe<T> {
    weight: u32,
    kind: Kind,
    make: fn(&mut Draw<'_>) -> T,
}

recipes!(BODIES: Body, |d|
    3 => Register(d.register()),
    1 => Login(d.login()),
    100 => Act { account: d.focus.actor, session: d.session(), action: d.variant(ACTIONS) },
    1 => Reset(d.reset()),
    1 => Tick(Tick { conversation: d.focus.conversation, upto: d.about(d.seq()) }),
    1 => FileChunk(d.chunk()),
    1 => FileTick(FileTick { upto: FileId(d.about(d.index())) }),
    2 => DeviceSignIn(DeviceSignIn {
        sign_in: d.variant(accounts::SIGN_INS),
        device: d.text(DEVICE_BYTES_MAX),
    }),
    3 => System(d.variant(integrations::SYSTEM)),
    4 => VerifiedSignIn(d.verified(|d| d.variant(accounts::FIRST_FACTORS))),
    1 => Import(d.import_step()),
    1 => SourcedImport(d.import_step(), d.origin()),
    2 => Due(d.due()),
    2 => RepeatedDue(d.due(), d.future_us()),
);

recipes!(ACTIONS: Action, |d|
    2 => Logout { session: d.session() },
    8 => CreateChannel { name: d.name(), private: d.one_in(3), topic: d.text(TOPIC_BYTES_MAX) },
    8 => Join { channel: d.channel() },
    3 => Leave { channel: d.channel() },
    10 => Invite { channel: d.channel(), user: d.user() },
    24 => Send {
        to: d.target(),
        text: d.text(TEXT_BYTES_MAX),
        reply_to: d.maybe(Draw::message),
        after_request: d.after_request(),
    },
    4 => Mark { to: d.target(), upto: d.about(d.seq()) },
    2 => SetRegistration {
        registration: if d.one_in(4) { d.one_of([Registration::Invite, Registration::Closed]) } else { Registration::Open },
    },
    6 => Edit { message: d.message(), text: d.text(TEXT_BYTES_MAX) },
    16 => Delete { message: d.message() },
    2 => SetPassword { password_generation: d.generation(), password_hash: d.password_hash() },
    1 => DeleteAccount { password_generation: d.generation(), erase_messages: d.one_in(2) },
    1 => OpenToken { token_hash: d.new_token() },
    1 => SetEraseWithin { within_us: d.duration_us() },
    80 => Team(d.variant(team::ACTIONS)),
    50 => Message(d.variant(messages::ACTIONS)),
    24 => File(d.variant(messages::FILES)),
    10 => Image(d.variant(messages::IMAGES)),
    40 => Bot(d.variant(integrations::BOTS)),
    24 => Account(d.variant(accounts::ACTIONS)),
    6 => Import(d.variant(imports::ACTIONS)),
    10 => UserGroup(d.user_group(), d.variant(team::USER_GROUPS)),
    16 => Email(d.variant(email::ACTIONS)),
    16 => Schedule(d.variant(scheduled::ACTIONS)),
    20 => Batch(d.batch()),
);

/// The kinds of each enum, with the variant that contains the enum.
pub(crate) fn families() -> Vec<(Option<Kind>, Vec<Kind>)> {
    fn of<T>(recipes: &[Recipe<T>]) -> Vec<Kind> {
        recipes.iter().map(|recipe| recipe.kind).collect()
    }
    vec![
        (None, of(BODIES)),
        (Some("Body::Act"), of(ACTIONS)),
        (Some("Action::Account"), of(accounts::ACTIONS)),
        (Some("Body::DeviceSignIn"), of(accounts::SIGN_INS)),
        (Some("Body::VerifiedSignIn"), of(accounts::FIRST_FACTORS)),
        (Some("Action::Email"), of(email::ACTIONS)),
        (Some("SystemAction::Mail"), of(email::STEPS)),
        (Some("Action::Import"), of(imports::ACTIONS)),
        (Some("Body::SourcedImport"), of(imports::STEPS)),
        (Some("Action::Bot"), of(integrations::BOTS)),
        (Some("Body::System"), of(integrations::SYSTEM)),
        (Some("Action::Message"), of(messages::ACTIONS)),
        (Some("Action::File"), of(messages::FILES)),
        (Some("Action::Image"), of(messages::IMAGES)),
        (Some("Action::Team"), of(team::ACTIONS)),
        (Some("TeamAction::Set"), of(team::SETTINGS)),
        (Some("Action::UserGroup"), of(team::USER_GROUPS)),
        (Some("Action::Schedule"), of(scheduled::ACTIONS)),
    ]
}

pub(crate) fn kinds() -> impl Iterator<Item = Kind> {
    families().into_iter().flat_map(|(_, kinds)| kinds)
}

/// A kind and the variants that contain it, innermost first.
pub(crate) fn path_to(kind: Kind) -> Vec<Kind> {
    let families = families();
    let outer =
        |kind: &Kind| families.iter().find(|it| it.1.contains(kind)).expect("the kind exists").0;
    std::iter::successors(Some(kind), outer).collect()
}

impl Draw<'_> {
    /// Draws any command. It often continues what the actor has begun, which chance alone would rarely do.
    pub(crate) fn body(&mut self) -> Body {
        let (state, actor, luck) = (self.state, self.focus.actor, self.rng.u8(..8));
        let upload = state.file(actor, FileId(state.applied()));
        if luck < 7
            && let Some(body) = self.sign_in_step()
        {
            body
        } else if luck < 6 && upload.is_ok() {
            Body::FileChunk(self.chunk())
        } else if luck < 3 && state.import_status(actor).is_ok() {
            if luck == 0 {
                Body::Import(self.import_step())
            } else {
                Body::SourcedImport(self.import_step(), self.origin())
            }
        } else if luck == 7
            && let Some(body) = self.undo_step()
        {
            body
        } else if luck == 6
            && let Some(body) = self.mail_step().or_else(|| self.guest_step())
        {
            body
        } else if luck == 5
            && let Some(body) = self.layout_step()
        {
            body
        } else if luck == 4
            && let Some(author) = state.author_of_expired_item(self.now_us)
        {
            self.kinds.push("SystemAction::ExpireScheduled");
            Body::System(SystemAction::ExpireScheduled(author))
        } else if luck == 3
            && let Some(body) = self.link_step()
        {
            body
        } else if luck == 2 && self.one_in(8) {
            self.body_along(&path_to(self.next_push_kind()))
        } else {
            self.variant(BODIES)
        }
    }

    /// Draws a command with the variants from [`path_to`], unless the actor must sign in first.
    pub(crate) fn body_along(&mut self, path: &[Kind]) -> Body {
        self.path = path.to_vec();
        self.sign_in_step().unwrap_or_else(|| self.variant(BODIES))
    }

    /// Ending a push subscription takes four rare commands in this order.
    fn next_push_kind(&self) -> Kind {
        if !self.state.settings().push {
            "Setting::Push"
        } else if self.state.push_key().is_none() {
            "SystemAction::PushKey"
        } else if self.state.subscriptions(self.focus.actor, self.now_us).next().is_none() {
            "AccountAction::Subscribe"
        } else {
            "AccountAction::Unsubscribe"
        }
    }

    fn sign_in_step(&mut self) -> Option<Body> {
        let (state, actor) = (self.state, self.focus.actor);
        (self.live_session().is_none() && state.can_log_in_with_password(actor)).then_some(())?;
        Some(match state.second_factor(actor) {
            Some(_) => Body::VerifiedSignIn(self.verified(|d| FirstFactor::Login(d.login()))),
            None => Body::Login(self.login()),
        })
    }

    /// Sometimes draws the next step around the undo period, which takes an owner's commands in a certain order.
    fn undo_step(&mut self) -> Option<Body> {
        let (state, actor) = (self.state, self.focus.actor);
        if let Some(action) = state.undo_due(self.now_us).filter(|_| self.one_in(8)) {
            let is_restart = action == SystemAction::RestartUndoPeriods;
            self.kinds.push(if is_restart {
                "SystemAction::RestartUndoPeriods"
            } else {
                "SystemAction::EndUndoPeriod"
            });
            return Some(Body::System(action));
        }
        let is_waiting = |table: &UptimeTable| {
            state
                .shortest_period_us(self.now_us)
                .is_some_and(|us| table.time_us() + us <= self.now_us)
        };
        if state.uptime().is_some_and(is_waiting) && self.one_in(4) {
            self.kinds.push("SystemAction::Uptime");
            return Some(Body::System(SystemAction::Uptime(self.uptime())));
        }
        let is_owner = state.check_permission(actor, Permission::SetUndoPeriod).is_ok();
        (is_owner && state.data_level() >= LEVEL_15 && self.one_in(2)).then_some(())?;
        let action = if state.undo_within_us() == 0 {
            TeamAction::Set(Setting::UndoWithin { within_us: self.duration_us() })
        } else if self.one_in(2) {
            TeamAction::DeleteChannel { channel: self.channel() }
        } else {
            self.kinds.push("TeamAction::Undo");
            TeamAction::Undo {
                id: self.pending_action(),
                name: self.one_in(4).then(|| self.name()),
            }
        };
        Some(Body::Act { account: actor, session: self.session(), action: Action::Team(action) })
    }

    /// Sometimes draws the next step towards having guests, which open registration would otherwise always prevent.
    fn guest_step(&mut self) -> Option<Body> {
        let (state, actor) = (self.state, self.focus.actor);
        if let Some(guest) = state.guest_due(self.now_us).filter(|_| self.one_in(4)) {
            self.kinds.push("SystemAction::EndGuest");
            return Some(Body::System(SystemAction::EndGuest(guest)));
        }
        let is_owner = state.check_permission(actor, Permission::SetRole).is_ok();
        (is_owner && state.data_level() >= LEVEL_15 && self.favored & 1 == 1).then_some(())?;
        let action = if state.registration() == Registration::Open {
            Action::SetRegistration { registration: Registration::Invite }
        } else if state.is_guest(self.focus.other) {
            self.kinds.push("TeamAction::SetGuestEnd");
            Action::Team(TeamAction::SetGuestEnd {
                user: self.user(),
                until_us: Some(self.future_us()),
            })
        } else {
            Action::Team(TeamAction::SetRole { user: self.user(), role: Role::Guest })
        };
        Some(Body::Act { account: actor, session: self.session(), action })
    }

    fn variant<T>(&mut self, recipes: &[Recipe<T>]) -> T {
        let wanted = self.path.pop().and_then(|kind| recipes.iter().find(|it| it.kind == kind));
        let (recipes, favored) = (wanted.map_or(recipes, std::slice::from_ref), self.favored);
        let weights = (3 * recipes.len()..).zip(recipes).map(|(bit, recipe)| {
            recipe.weight * if favored >> (bit % 64) & 1 == 1 { FAVORED_FACTOR } else { 1 }
        });
        let mut left = self.rng.u32(..weights.clone().sum::<u32>());
        for (recipe, weight) in recipes.iter().zip(weights) {
            if left < weight {
                self.kinds.push(recipe.kind);
                return (recipe.make)(self);
            }
            left -= weight;
        }
        unreachable!("the number is below the sum of the weights")
    }
}
