//! LDAP: signing in with a directory's name and password, and an admin's checks of that directory.

use axum::{Json, extract::State, http::HeaderMap};
use engine::service::{Caller, RequestContext};
use serde::{Deserialize, Serialize};

use super::sso::{Purpose, SsoResult};
#[cfg(test)]
use crate::schema;
use crate::{
    Api,
    cookie::{CookiePolicy, SetCookie},
    error::ApiError,
    request::{Body, Key, Params, Remote, SignInContext},
};

super::table! {
    /// Sign in with a name and password from the LDAP directory.
    ///
    /// The purposes `link` and `confirm` need a login session. A ticket in the response is for `POST /v1/sso/verify`.
    post "/v1/ldap/login" => login [guest] {
        tag = "account", operation_id = "ldap_login", security(()),
        request_body = LdapLogin,
        responses(
            (status = 200, description = "A session, a ticket for the second factor, or nothing", body = SsoResult),
            (status = 502, description = "The directory is unavailable"),
        ),
    }

    /// Test this node's LDAP servers, or look up one person. Owners and admins only.
    get "/v1/admin/ldap" => check {
        tag = "admin", operation_id = "check_ldap",
        params(LdapQuery),
        responses(
            (status = 200, description = "The result for each server, or for the person", body = LdapCheck),
            (status = 409, description = "There is a name, but this node has no directory"),
            (status = 502, description = "There is a name, but the directory is unavailable"),
        ),
    }
}

async fn login(
    State(api): State<Api>,
    SignInContext(call): SignInContext,
    key: Key,
    cookies: CookiePolicy,
    (headers, Remote(address)): (HeaderMap, Remote),
    Body(params): Body<LdapLogin>,
) -> Result<(SetCookie, Json<SsoResult>), ApiError> {
    let password = ("account_password", params.account_password.as_deref());
    let purpose =
        params.purpose.resolve(&api, &call, &headers, password, params.token.as_deref()).await?;
    let credentials = (params.name.as_str(), params.password.as_str());
    Ok(SsoResult::of(call.log_in_with_ldap(key.id, address, credentials, purpose).await?, cookies))
}

async fn check(
    call: RequestContext,
    caller: Caller,
    Params(query): Params<LdapQuery>,
) -> Result<Json<LdapCheck>, ApiError> {
    if let Some(name) = query.name {
        let found = call.check_ldap_person(caller, &name).await?;
        let person = LdapPerson { admitted: found.is_admitted, reason: found.reason };
        return Ok(Json(LdapCheck { servers: Vec::new(), person: Some(person) }));
    }
    let servers = call.check_ldap_servers(caller).await?.into_iter();
    let servers =
        servers.map(|it| LdapServer { url: it.url, encrypted: it.is_encrypted, error: it.error });
    Ok(Json(LdapCheck { servers: servers.collect(), person: None }))
}

/// The request body of `POST /v1/ldap/login`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct LdapLogin {
    /// Your name in the directory.
    name: String,
    /// Your password in the directory.
    #[cfg_attr(test, schema(format = Password))]
    password: String,
    #[serde(default)]
    purpose: Purpose,
    /// For `link`: the password of your account here. May be omitted for five minutes after a confirmation.
    #[cfg_attr(test, schema(value_type = Option<schema::Password>))]
    account_password: Option<String>,
    /// For `login`: the token of an invite, a claim link or a password-reset link, or the whole link.
    #[cfg_attr(test, schema(value_type = Option<schema::Token>))]
    token: Option<String>,
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub(crate) struct LdapQuery {
    /// A person's name in the directory.
    name: Option<String>,
}

/// The result of a check of the directory.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct LdapCheck {
    /// Each entry of `ldap.urls`. Empty with `name`, or if this node has no directory.
    servers: Vec<LdapServer>,
    /// Present with `name`.
    #[serde(skip_serializing_if = "Option::is_none")]
    person: Option<LdapPerson>,
}

/// The result of connecting to one server, binding, and searching with the filter.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct LdapServer {
    url: String,
    /// False if passwords are sent without TLS.
    encrypted: bool,
    /// The first step that failed; absent if all passed.
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
}

/// The result that a person would get with the right password.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct LdapPerson {
    /// Whether they can sign in without an invite or link.
    admitted: bool,
    /// The explanation, in English.
    reason: String,
}
