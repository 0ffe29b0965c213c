//! The ways in which the properties of the safe defaults can fail.

/// A violation of `destruction` or `privacy`. It is expected under the rules before level 19.
#[derive(Debug)]
pub(crate) struct Breach {
    pub(crate) kind: &'static str,
    pub(crate) detail: String,
}

impl Breach {
    pub(crate) const DESTROYED_AT_ONCE: &str = "an action destroys messages at once";
    pub(crate) const MESSAGES_EXPIRED: &str = "a shorter retention applies early";
    pub(crate) const FILES_EXPIRED: &str = "a shorter retention of files applies early";
    pub(crate) const PURGED_EARLY: &str = "a deleted channel is purged early";
    pub(crate) const NOT_LET_IN: &str = "no member has let a reader in";
    pub(crate) const LINK_OF_REMOVED: &str = "a removed person's link opens the channel";
    pub(crate) const LINK_OF_PUBLIC: &str = "a link to a public channel opens a private one";
    pub(crate) const RESET_LINK: &str = "an admin reads with a reset link";
    pub(crate) const MAILED_INVITE: &str = "an admin reads with the address of an invite";
    pub(crate) const BOT_SECRET: &str = "a bot's secret outlasts its holder's access";
}
