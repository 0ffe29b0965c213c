//! The user list, roles and suspension.

use axum::Json;
use chat::{AccountView, guests::GuestTerms};
use engine::{
    clock::utc::rfc3339,
    service,
    service::{Caller, RequestContext},
};
use serde::{Deserialize, Serialize};

use super::{problems::Problem, profiles::Profile};
#[cfg(test)]
use crate::request::Fresh;
#[cfg(test)]
use crate::schema;
use crate::{
    auth::Reader,
    error::ApiError,
    request::{Body, Key, Params, Segment},
    wire::{Page, is_false, parse_time},
};

super::table! {
    /// List users by username, including deleted accounts. A guest gets only the people in their conversations.
    get "/v1/users" => users [guest, socket, gzip] {
        tag = "account", params(Fresh, UsersQuery),
        responses((status = 200, description = "A page of users", body = Page<UserItem>)),
    }

    /// Change a user's username, role or the end of a guest's access, or suspend or unsuspend the user.
    patch "/v1/admin/users/{name}" => change_user {
        tag = "admin", request_body = ChangeUser,
        params(("name" = schema::Name, Path)),
        responses((status = 200, description = "The updated user", body = UserItem)),
    }
}

async fn users(
    Reader { call, caller }: Reader,
    Params(params): Params<UsersQuery>,
) -> Result<Json<Page<UserItem>>, ApiError> {
    let (glob, after) = (params.glob.as_deref().unwrap_or("*"), params.after.as_deref());
    let filter = service::AccountFilter {
        text: params.q.as_deref(),
        names_only: params.names_only,
        role: params.role.map(Into::into),
        state: params.state,
    };
    let page = call.find_accounts(caller, filter, glob, after, params.limit)?;
    let items =
        page.items.into_iter().map(|view| UserItem::with_status(&call, caller, view)).collect();
    Ok(Json(Page { items, next: page.next }))
}

async fn change_user(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
    Body(params): Body<ChangeUser>,
) -> Result<Json<UserItem>, ApiError> {
    let view = call.change_user(caller, key.id, &name, params.try_into()?).await?;
    Ok(Json(UserItem::with_status(&call, caller, view)))
}

/// Query parameters for the user list.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(crate) struct UsersQuery {
    /// A pattern for the username. A whole former name finds its account too.
    #[serde(rename = "match")]
    #[cfg_attr(test, param(value_type = Option<schema::Glob>))]
    glob: Option<String>,
    /// Each word of this text must begin a word of the username, the display name or the job title. Case and accents
    /// are ignored. In scripts without spaces, a word may be anywhere.
    #[cfg_attr(test, param(value_type = Option<schema::SearchText>))]
    q: Option<String>,
    /// Do not search job titles for `q`.
    #[serde(default)]
    names_only: bool,
    /// Return only users with this role.
    #[cfg_attr(test, param(value_type = Option<schema::Role>))]
    role: Option<RoleName>,
    /// Return only users in this state. Owners and admins only.
    #[cfg_attr(test, param(inline))]
    state: Option<service::AccountState>,
    #[cfg_attr(test, param(value_type = Option<schema::Name>))]
    after: Option<String>,
    #[cfg_attr(test, param(value_type = Option<schema::Limit>))]
    limit: Option<usize>,
    #[serde(rename = "consistency")]
    #[cfg_attr(test, param(ignore))]
    _consistency: Option<String>,
}

/// A user.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct UserItem {
    #[cfg_attr(test, schema(value_type = schema::Name))]
    pub(crate) name: String,
    #[cfg_attr(test, schema(value_type = schema::Role))]
    pub(crate) role: &'static str,
    pub(crate) deleted: bool,
    /// True if the user is suspended and cannot log in; otherwise absent.
    #[serde(skip_serializing_if = "is_false")]
    pub(crate) suspended: bool,
    /// True for an imported account that nobody has signed in to; otherwise absent. Only admins get it and the
    /// next four fields, and not in frames.
    #[serde(skip_serializing_if = "is_false")]
    pub(crate) unclaimed: bool,
    /// True if the user has a second factor; otherwise absent.
    #[serde(skip_serializing_if = "is_false")]
    second_factor: bool,
    /// The problem with the user's sign-in, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    problem: Option<Problem>,
    /// The provider's error, if the user's rechecks fail.
    #[serde(skip_serializing_if = "Option::is_none")]
    recheck_error: Option<String>,
    /// The number of a guest's private channels and group DMs that you cannot see; absent if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    hidden_channels: Option<usize>,
    /// True for a bot; otherwise absent.
    #[serde(skip_serializing_if = "is_false")]
    pub(crate) bot: bool,
    /// A bot's manager, who can read everything that the bot can.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Name>))]
    pub(crate) manager: Option<String>,
    /// The end of a guest's access; absent if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Time>))]
    until: Option<String>,
    #[serde(flatten)]
    pub(crate) profile: Profile,
}

impl UserItem {
    fn with_status(call: &RequestContext, caller: Caller, view: AccountView) -> Self {
        let status = call.account_status(caller, &view);
        Self {
            unclaimed: status.is_unclaimed,
            second_factor: status.has_second_factor,
            problem: status.problem.map(Into::into),
            recheck_error: status.recheck_failure,
            hidden_channels: Some(status.hidden_channels).filter(|count| *count > 0),
            ..view.into()
        }
    }
}

impl From<AccountView> for UserItem {
    fn from(view: AccountView) -> Self {
        Self {
            name: view.name,
            role: view.role.as_str(),
            deleted: view.deleted,
            suspended: view.suspended,
            unclaimed: false,
            second_factor: false,
            problem: None,
            recheck_error: None,
            hidden_channels: None,
            bot: view.is_bot,
            manager: view.manager,
            until: view.guest_until_us.map(rfc3339),
            profile: Profile::of(
                view.display_name,
                view.status,
                view.avatar,
                view.paused_until_us,
                view.about,
            ),
        }
    }
}

/// The request body of `PATCH /v1/admin/users/{name}`. Omitted fields are unchanged.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct ChangeUser {
    /// A new username. The former one keeps meaning this account.
    #[cfg_attr(test, schema(value_type = Option<schema::Name>))]
    name: Option<String>,
    #[cfg_attr(test, schema(value_type = Option<schema::Role>))]
    role: Option<RoleName>,
    /// The end of a guest's access: an RFC 3339 time within a year, or `never`.
    until: Option<String>,
    suspended: Option<bool>,
    /// Remove a guest from all private channels and group DMs that you cannot see.
    #[serde(default)]
    leave_hidden_channels: bool,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
enum RoleName {
    Guest,
    Member,
    Admin,
    Owner,
}

impl TryFrom<ChangeUser> for service::ChangeUser {
    type Error = ApiError;

    fn try_from(params: ChangeUser) -> Result<Self, ApiError> {
        let end =
            |until: String| (until != "never").then(|| parse_time("until", &until)).transpose();
        let guest = params.until.map(end).transpose()?.map(|until_us| GuestTerms { until_us });
        Ok(Self {
            name: params.name,
            role: params.role.map(Into::into),
            guest,
            suspended: params.suspended,
            leaves_hidden_channels: params.leave_hidden_channels,
        })
    }
}

impl From<RoleName> for chat::Role {
    fn from(role: RoleName) -> Self {
        match role {
            RoleName::Guest => Self::Guest,
            RoleName::Member => Self::Member,
            RoleName::Admin => Self::Admin,
            RoleName::Owner => Self::Owner,
        }
    }
}
