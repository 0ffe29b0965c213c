//! Signing in, second factors, single sign-on and push subscriptions.

use chat::{
    AccountAction, FirstFactor, Login, Register, Reset, SignIn, TokenHash, VerifiedSignIn,
    limits::{DEVICE_BYTES_MAX, DISPLAY_NAME_BYTES_MAX},
    push::{PushTarget, SEALED_BYTES_MAX, SubscriptionId},
    second_factor::{RECOVERY_CODES, SEED_BYTES_MAX},
    sessions::Approval,
    sso::{GROUP_BYTES_MAX, REFRESH_TOKEN_BYTES_MAX, SsoLogin, SsoSignup},
};

use crate::draw::{Draw, token};

recipes!(SIGN_INS: SignIn, |d| 1 => Register(d.register()), 1 => Login(d.login()), 2 => Reset(d.reset()));

recipes!(FIRST_FACTORS: FirstFactor, |d|
    1 => Login(d.login()),
    1 => Reset(d.reset()),
    3 => Sso(d.sso_login()),
    2 => RecheckedSso(d.sso_login(), d.sealed(REFRESH_TOKEN_BYTES_MAX)),
);

recipes!(ACTIONS: AccountAction, |d|
    2 => BeginEnrollment { password_generation: d.generation(), check: d.code(), seed: d.sealed(SEED_BYTES_MAX) },
    3 => ConfirmEnrollment {
        check: d.code_for(d.state.pending_seed(d.focus.actor, d.live_session().unwrap_or_default())),
        recovery_codes: d.recovery_codes(),
    },
    1 => ReplaceRecoveryCodes {
        password_generation: d.generation(),
        check: d.code(),
        recovery_codes: d.recovery_codes(),
    },
    1 => DisableSecondFactor { password_generation: d.generation(), check: d.code() },
    1 => RemoveSecondFactor { user: d.user_where(|state, id| state.second_factor(id).is_some()) },
    1 => LinkIdentity { password_generation: d.generation(), identity: d.identity() },
    1 => LinkRecheckedIdentity {
        password_generation: d.generation(),
        identity: d.identity(),
        refresh_token: d.sealed(REFRESH_TOKEN_BYTES_MAX),
    },
    1 => UnlinkIdentity { password_generation: d.generation() },
    1 => ConfirmIdentity { identity: d.identity() },
    1 => ApproveSession(Approval {
        password_generation: d.generation(),
        check: d.code(),
        token_hash: d.new_token(),
        device: d.text(DEVICE_BYTES_MAX),
        share_confirmation: d.one_in(2),
    }),
    1 => SetSsoSignup({
        let group = d.text(GROUP_BYTES_MAX);
        d.one_of([SsoSignup::Off, SsoSignup::Everyone, SsoSignup::Group(group)])
    }),
    6 => Subscribe(PushTarget {
        endpoint_hash: d.identity(),
        sealed: d.sealed(SEALED_BYTES_MAX),
        utc_offset_minutes: d.one_of([0, 60, -840, 840, i16::MIN]),
    }),
    4 => Unsubscribe(d.subscription()),
);

impl Draw<'_> {
    pub(crate) fn register(&mut self) -> Register {
        Register {
            name: self.name(),
            password_hash: self.password_hash(),
            invite: self.maybe(Self::invite_token),
            token_hash: self.new_token(),
        }
    }

    fn sso_login(&mut self) -> SsoLogin {
        SsoLogin {
            identity: self.identity(),
            name: self.name(),
            display_name: self.text(DISPLAY_NAME_BYTES_MAX),
            group: self.maybe(|d| d.text(GROUP_BYTES_MAX)),
            link: self.maybe(|d| if d.one_in(2) { d.link() } else { d.invite_token() }),
            token_hash: self.new_token(),
        }
    }

    pub(super) fn login(&mut self) -> Login {
        let account = self.focus.actor;
        Login { account, password_generation: self.generation(), token_hash: self.new_token() }
    }

    pub(super) fn reset(&mut self) -> Reset {
        let (account, link) = (self.focus.other, self.link());
        Reset { account, link, password_hash: self.password_hash(), token_hash: self.new_token() }
    }

    pub(super) fn verified(&mut self, first: fn(&mut Self) -> FirstFactor) -> Box<VerifiedSignIn> {
        let device = self.maybe(|d| d.text(DEVICE_BYTES_MAX));
        Box::new(VerifiedSignIn { first: first(self), second: self.code(), device })
    }

    pub(super) fn subscription(&mut self) -> SubscriptionId {
        SubscriptionId(self.any(self.state.subscriptions(self.focus.actor, 0).map(|(id, _)| id.0)))
    }

    fn recovery_codes(&mut self) -> Vec<TokenHash> {
        (0..).take(self.length(RECOVERY_CODES, RECOVERY_CODES)).map(|at| token(b'r', at)).collect()
    }
}
