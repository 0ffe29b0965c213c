//! E-mail: the account's address, mailed links, and the state of the relay.

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::{
    Client, ClientError, FailureBody, InviteTerms, Page,
    client::call::{Body, Call, IdempotencyKey},
    second_factor::credentials,
};

/// Maximum number of recipients in one request.
pub const MAIL_RECIPIENTS_MAX: usize = 200;

/// The current user's e-mail settings.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default)]
#[non_exhaustive]
pub struct AccountEmail {
    /// Whether the responding node has a relay.
    pub available: bool,
    /// The confirmed address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub email: Option<String>,
    /// An address whose confirmation link is unused.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unconfirmed: Option<String>,
    /// The address in the directory, which gets notifications unless there is a confirmed one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub directory_email: Option<String>,
    /// Whether the account was created through a mailed invite, and has yet to enter its address.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub invited: bool,
    /// Whether unread mentions and direct messages are announced by mail.
    pub notifications: bool,
}

/// The result of mailing a link to one address. Without an `error`, the mail is queued.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct MailedLink {
    /// The address.
    pub email: String,
    /// For an invite: its id, in decimal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub invite: Option<String>,
    /// For a claim link: the username.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// The reason why no mail is sent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<FailureBody>,
}

/// The results of mailing invites to a list.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct MailedInvites {
    /// The result for each recipient.
    pub items: Vec<MailedLink>,
    /// The rows of a table that get no mail because of their status.
    #[serde(default)]
    pub skipped: Vec<SkippedRow>,
}

/// A table row that gets no mail. This is not a failure.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct SkippedRow {
    /// The line in its own list, counted from 1.
    pub line: u64,
    /// The cell in the recipients' column, which may be empty.
    pub email: String,
    /// `deactivated` or `bot`.
    pub reason: String,
}

/// The mail queue, as one node sees it.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default)]
#[non_exhaustive]
pub struct EmailStatus {
    /// Whether the node has a relay.
    pub configured: bool,
    /// The sender's address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// Whether sending is turned off, as it is after a restore.
    pub paused: bool,
    /// The number of queued mails.
    pub waiting: u64,
    /// The time at which the oldest of them was queued, in RFC 3339.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub oldest_waiting: Option<String>,
    /// The number of mails that the relay has refused permanently.
    pub refused: u64,
    /// The node's last failure. Only the leader sends, so only the leader has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The first mails that the relay has not accepted.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub failed: Vec<FailedMail>,
}

/// A mail that the relay has not accepted.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default)]
#[non_exhaustive]
pub struct FailedMail {
    /// The recipient.
    pub email: String,
    /// Its purpose, such as `invite` or `notification`.
    pub kind: String,
    /// Whether it was given up.
    pub refused: bool,
    /// The relay's response, and the fix.
    pub reason: String,
}

impl Client {
    /// Returns the current user's address and notification setting.
    pub async fn email(&self) -> Result<AccountEmail, ClientError> {
        self.get(vec!["me", "email"], Vec::new()).await
    }

    /// Mails a confirmation link to a new address. `password` may be `None` while
    /// [`AccountSecurity::confirmed`](crate::AccountSecurity::confirmed) is true.
    pub async fn set_email(
        &self,
        address: &str,
        password: Option<&str>,
    ) -> Result<(), ClientError> {
        let mut body = credentials(password, None);
        body["email"] = address.into();
        self.write(Method::PUT, vec!["me", "email"], Some(body), IdempotencyKey::Fresh)
            .await
            .map(drop)
    }

    /// Confirms an address with the link that was mailed to it, or with that link's token.
    pub async fn confirm_email(&self, link: &str) -> Result<(), ClientError> {
        let body = Some(json!({"token": link}));
        self.write(Method::POST, vec!["me", "email", "confirm"], body, IdempotencyKey::Fresh)
            .await
            .map(drop)
    }

    /// Removes the current user's address. `password` is as for [`set_email`](Self::set_email).
    pub async fn remove_email(&self, password: Option<&str>) -> Result<(), ClientError> {
        let body = Some(credentials(password, None));
        self.write(Method::DELETE, vec!["me", "email"], body, IdempotencyKey::Fresh).await.map(drop)
    }

    /// Turns the current user's e-mail notifications on or off.
    pub async fn set_email_notifications(&self, is_on: bool) -> Result<(), ClientError> {
        let body = Some(json!({"notifications": is_on}));
        self.write(Method::PATCH, vec!["me", "email"], body, IdempotencyKey::Fresh).await.map(drop)
    }

    /// Requests a password reset link by mail, without a session. The result does not reveal whether an account has
    /// this address.
    pub async fn request_reset(&self, address: &str) -> Result<(), ClientError> {
        let call = Call {
            method: Method::POST,
            path: vec!["reset", "request"],
            query: Vec::new(),
            body: Some(Body::Json(json!({"email": address}))),
            key: IdempotencyKey::Fresh,
            anonymous: true,
        };
        self.call(&call).await.map(drop)
    }

    /// Mails a single-use invite to each address in `list`, which the node splits at commas, semicolons and white
    /// space. It may have up to [`MAIL_RECIPIENTS_MAX`] addresses, also in the form `Name <address>`. In a table, the
    /// header row chooses the column.
    pub async fn mail_invites(
        &self,
        list: &str,
        terms: &InviteTerms,
    ) -> Result<Vec<MailedLink>, ClientError> {
        Ok(self.mail_invite_list(list, terms).await?.items)
    }

    /// Like [`Client::mail_invites`], but also returns the rows that are skipped.
    pub async fn mail_invite_list(
        &self,
        list: &str,
        terms: &InviteTerms,
    ) -> Result<MailedInvites, ClientError> {
        let mut body = json!(terms);
        body["to"] = list.into();
        let path = vec!["admin", "invites", "email"];
        self.write(Method::POST, path, Some(body), IdempotencyKey::Fresh).await?.json()
    }

    /// Mails a claim link for each of up to [`MAIL_RECIPIENTS_MAX`] pairs of a username and an address.
    pub async fn mail_claim_links(
        &self,
        recipients: &[(&str, &str)],
    ) -> Result<Vec<MailedLink>, ClientError> {
        let recipients =
            recipients.iter().map(|(user, email)| json!({"user": user, "email": email}));
        let body = Some(json!({"recipients": Vec::from_iter(recipients)}));
        let path = vec!["admin", "claim-links", "email"];
        let page: Page<MailedLink> =
            self.write(Method::POST, path, body, IdempotencyKey::Fresh).await?.json()?;
        Ok(page.items)
    }

    /// Returns a user's confirmed address, for owners and admins.
    pub async fn email_of(&self, user: &str) -> Result<Option<String>, ClientError> {
        Ok(self.addresses_of(user).await?.email)
    }

    /// Returns a user's `email` and `directory_email`, for owners and admins.
    pub async fn addresses_of(&self, user: &str) -> Result<AccountEmail, ClientError> {
        self.get(vec!["admin", "users", user, "email"], Vec::new()).await
    }

    /// Returns the state of the mail queue, for owners and admins.
    pub async fn email_status(&self) -> Result<EmailStatus, ClientError> {
        self.get(vec!["admin", "email"], Vec::new()).await
    }

    /// Makes the [preferred](Self::preferred) node send a test mail, or without an address only connect to its relay
    /// and log in. The request is never retried.
    ///
    /// # Errors
    /// `email_failed`, with the cause. See also [`ClientError`].
    pub async fn test_email(&self, address: Option<&str>) -> Result<(), ClientError> {
        let call = Call {
            method: Method::POST,
            path: vec!["admin", "email", "test"],
            query: Vec::new(),
            body: Some(Body::Json(
                address.map_or_else(|| json!({}), |address| json!({"email": address})),
            )),
            key: IdempotencyKey::Fresh,
            anonymous: false,
        };
        self.call_once(&call).await.map(drop)
    }
}
