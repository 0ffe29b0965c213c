//! People who leave: their offboarding, and the deletion of their accounts by an owner.

use axum::{Json, http::StatusCode};
use chat::{
    api_tokens::SLACK_LABEL,
    limits::{DAY_US, SECOND_US},
    offboarding::{EndingToken, OffboardedBot, Offboarding},
};
use engine::service::{Caller, RequestContext};
use serde::{Deserialize, Serialize};

use super::{scheduled::Interval, webhooks::trigger_text};
#[cfg(test)]
use crate::schema;
use crate::{
    error::ApiError,
    request::{Body, Key, Params, Segment},
};

super::table! {
    /// Show what offboarding a person would do. It changes nothing, and names no private conversation.
    get "/v1/admin/users/{name}/offboarding" => offboarding {
        tag = "admin", params(("name" = schema::Name, Path), Successor),
        responses((status = 200, description = "The effects", body = OffboardingPlan)),
    }

    /// Offboard a person: suspend them, remove them from all user groups, and transfer their bots.
    ///
    /// It does all of that or nothing. Admins can offboard members and guests, but only owners transfer bots.
    post "/v1/admin/users/{name}/offboarding" => offboard {
        tag = "admin", params(("name" = schema::Name, Path)), request_body = Successor,
        responses((status = 204, description = "The person was offboarded")),
    }

    /// Delete a suspended account after the undo period. Owners only.
    ///
    /// Unsuspending the account undoes this. It is refused during a legal hold.
    delete "/v1/admin/users/{name}" => delete_user {
        tag = "admin", params(("name" = schema::Name, Path)), request_body = DeleteUser,
        responses((status = 204, description = "The deletion is pending, or done if there is no undo period")),
    }
}

async fn offboarding(
    call: RequestContext,
    caller: Caller,
    Segment(name): Segment,
    Params(Successor { to }): Params<Successor>,
) -> Result<Json<OffboardingPlan>, ApiError> {
    Ok(Json(call.offboarding(caller, &name, to.as_deref()).await?.into()))
}

async fn offboard(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
    Body(Successor { to }): Body<Successor>,
) -> Result<StatusCode, ApiError> {
    call.offboard(caller, key.id, &name, to.as_deref()).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn delete_user(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
    Body(DeleteUser { erase_messages }): Body<DeleteUser>,
) -> Result<StatusCode, ApiError> {
    call.delete_user(caller, key.id, &name, erase_messages == Some(true)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// The successor of a person who is offboarded.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema, utoipa::IntoParams), into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub(crate) struct Successor {
    /// The admin or owner who gets the bots; by default the owner who asks. Owners only.
    #[cfg_attr(test, schema(value_type = Option<schema::Name>), param(value_type = Option<schema::Name>))]
    to: Option<String>,
}

/// The request body of `DELETE /v1/admin/users/{name}`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct DeleteUser {
    /// Set to `true` to delete the account's messages too.
    erase_messages: Option<bool>,
}

/// The effects of offboarding a person.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct OffboardingPlan {
    #[cfg_attr(test, schema(value_type = schema::Name))]
    user: String,
    /// Whether the account is suspended already.
    suspended: bool,
    /// The new manager of the bots. Absent without bots, and for an admin, who leaves them without a manager.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Name>))]
    successor: Option<String>,
    /// The user groups that the person leaves.
    groups: Vec<String>,
    /// The number of their own API tokens, which end.
    tokens: usize,
    /// The ids of their invites, which end.
    invites: Vec<String>,
    /// Their repeating messages, which end.
    repeating: Vec<EndingRepeat>,
    bots: Vec<LeaversBot>,
}

/// A repeating message that ends.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct EndingRepeat {
    /// Absent for a private conversation.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Name>))]
    channel: Option<String>,
    every: Interval,
}

/// The effects of an offboarding on one bot.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct LeaversBot {
    #[cfg_attr(test, schema(value_type = schema::Name))]
    name: String,
    /// The number of incoming webhooks that keep posting.
    hooks: usize,
    /// The number of those that stop, because the bot leaves their channel.
    stopped_hooks: usize,
    /// The number of private channels that it leaves, because the successor is no member.
    private_channels: usize,
    /// The secrets that end, because the leaver could read with them.
    ending: Vec<EndingSecret>,
}

/// A secret of a bot that ends.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct EndingSecret {
    /// `token`, `webhook` (the outgoing one) or `command`.
    kind: &'static str,
    /// The token's label or the command's name; empty for a webhook.
    name: String,
    /// The shell command with which the successor replaces it. Words in capitals stand for values that only they know.
    replace: String,
}

impl From<Offboarding> for OffboardingPlan {
    fn from(plan: Offboarding) -> Self {
        let repeating = plan.repeating.into_iter();
        Self {
            user: plan.user,
            suspended: plan.is_suspended,
            successor: plan.successor,
            groups: plan.groups,
            tokens: plan.tokens,
            invites: plan.invites.iter().map(ToString::to_string).collect(),
            repeating: repeating
                .map(|(channel, it)| EndingRepeat { channel, every: it.into() })
                .collect(),
            bots: plan.bots.into_iter().map(LeaversBot::from).collect(),
        }
    }
}

impl From<OffboardedBot> for LeaversBot {
    fn from(bot: OffboardedBot) -> Self {
        let OffboardedBot {
            name,
            hooks,
            stopped_hooks,
            private_channels,
            tokens,
            webhook,
            commands,
        } = bot;
        let tokens = tokens.into_iter().map(|token| EndingSecret {
            kind: "token",
            replace: token_command(&name, &token),
            name: token.label,
        });
        let webhook = webhook.map(|trigger| EndingSecret {
            kind: "webhook",
            name: String::new(),
            replace: format!(
                "chatctl bot webhook {name} URL{}",
                option("on", &trigger_text(&trigger))
            ),
        });
        let commands = commands.into_iter().map(|(command, description)| EndingSecret {
            kind: "command",
            replace: format!(
                "chatctl bot command {name} /{command} URL{}",
                option("description", &description)
            ),
            name: command,
        });
        let ending = tokens.chain(webhook).chain(commands).collect();
        Self { name, hooks, stopped_hooks, private_channels, ending }
    }
}

fn token_command(bot: &str, token: &EndingToken) -> String {
    let scope = if token.can_write { "write" } else { "read" };
    let label = if token.label == SLACK_LABEL {
        " --slack".to_owned()
    } else {
        option("label", &token.label)
    };
    let expires = match token.lifetime_us {
        Some(us) if us.is_multiple_of(DAY_US) => format!(" --expires {}d", us / DAY_US),
        Some(us) => format!(" --expires {}s", us.div_ceil(SECOND_US)),
        None => String::new(),
    };
    format!("chatctl token create --bot {bot} --scope {scope}{label}{expires}")
}

/// Returns an option of a shell command with the space before it, or nothing for an empty value.
fn option(name: &str, value: &str) -> String {
    if value.is_empty() {
        return String::new();
    }
    // Only a NUL byte cannot be quoted, and no label, trigger or description has one.
    format!(" --{name}={}", shlex::try_quote(value).unwrap_or_default())
}
