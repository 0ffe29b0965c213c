//! Reauthentication before a sensitive change: with the password, or with the browser's confirmation, if the user
//! shared it when approving `chatctl login --sso`.

use crate::{
    AccountSecurity, ClientError,
    app::App,
    password_input::{self, PasswordArgs},
};

/// The role of the current password in a sensitive change.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum CurrentPassword {
    Required,
    /// The session was confirmed recently. A password on stdin is still checked.
    Optional,
    /// The session was confirmed recently, and the account has no password.
    Absent,
}

impl CurrentPassword {
    /// Queries a node. Fails if the account has no password and the session is not confirmed.
    pub(crate) async fn query(app: &App) -> Result<Self, ClientError> {
        Self::of(app, &app.client()?.security().await?)
    }

    /// Like [`query`](Self::query), for a response that the caller already has.
    pub(crate) fn of(app: &App, security: &AccountSecurity) -> Result<Self, ClientError> {
        match (security.has_password, security.confirmed) {
            (true, false) => Ok(Self::Required),
            (true, true) => Ok(Self::Optional),
            (false, true) => Ok(Self::Absent),
            (false, false) => Err(ClientError::Refused {
                status: 403,
                code: "confirmation_required".to_owned(),
                message: "this account has no password, so you must confirm who you are".to_owned(),
                hint: Some(format!(
                    "run `{}`, select \"Also let it change my password…\" in the browser, \
                     then repeat this command within 5 minutes; with LDAP, run `{}` instead",
                    app.login_command("--sso"),
                    app.login_command("--ldap NAME --confirm")
                )),
            }),
        }
    }

    /// Obtains the password, unless it can be omitted.
    pub(crate) fn obtain(
        self,
        app: &App,
        args: &PasswordArgs,
    ) -> Result<Option<String>, ClientError> {
        if self == Self::Required || self == Self::Optional && args.password_stdin {
            password_input::obtain(app, args, app.user()?, false).map(Some)
        } else {
            Ok(None)
        }
    }
}
