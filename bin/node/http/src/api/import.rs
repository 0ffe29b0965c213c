//! Imports of history from another chat service. Every route needs an owner's login session.

mod sources;
mod steps;

use axum::{Json, http::StatusCode};
use chat::{
    AccountId,
    import::{ArchiveDigest, ImportId, SourcedStep},
    profiles::about::SetAbout,
};
use engine::{
    clock::utc::rfc3339,
    service::{
        Caller, RequestContext,
        import::{ImportedPage, RunningImport, STEPS_PER_REQUEST_MAX},
    },
};
use serde::{Deserialize, Serialize};

use self::{
    sources::{EarlierImport, StepOrigin},
    steps::ImportStep,
};
#[cfg(test)]
use crate::schema;
use crate::{
    error::ApiError,
    json::Object,
    request::{Body, Key, Params},
    wire::{EmptyQuery, Id, Page},
};

super::table! {
    /// Begin an import, or resume the running one if it has this digest.
    post "/v1/import" => begin_import {
        tag = "admin", request_body = BeginImport,
        responses((status = 200, description = "The running import", body = ImportState)),
    }

    /// Get the progress of the running import.
    get "/v1/import" => import_status {
        tag = "admin",
        responses(
            (status = 200, description = "The running import", body = ImportState),
            (status = 404, description = "No import is running", body = crate::error::ErrorBody),
        ),
    }

    /// End the running import early. Everything that it has imported stays, and its conversations are unlocked.
    delete "/v1/import" => abandon_import {
        tag = "admin",
        responses((status = 204, description = "The import was abandoned")),
    }

    /// Apply steps of the running import in order.
    ///
    /// Steps that were applied before are ignored, so the request can be repeated at any time and with any key. A
    /// rejection names the number of its step, and earlier steps may have been applied.
    post "/v1/import/steps" => import_steps {
        tag = "admin", request_body = ImportSteps,
        responses((status = 204, description = "Every step has been applied")),
    }

    /// Set the job titles and time zones of accounts while an import is running.
    ///
    /// Only imported accounts that nobody has signed in to are changed.
    post "/v1/import/profiles" => import_profiles {
        tag = "admin", request_body = ImportProfiles,
        responses((status = 200, description = "The profiles are set", body = ProfilesImported)),
    }

    /// List the id and final username that each account step of the running import gave, in step order.
    get "/v1/import/accounts" => imported_accounts {
        tag = "admin", params(ImportedQuery),
        responses(
            (status = 200, description = "A page of accounts", body = Page<ImportedItem>),
            (status = 404, description = "No import is running", body = crate::error::ErrorBody),
        ),
    }

    /// List the id and final channel name that each conversation step of the running import gave, in step order.
    get "/v1/import/conversations" => imported_conversations {
        tag = "admin", params(ImportedQuery),
        responses(
            (status = 200, description = "A page of conversations", body = Page<ImportedItem>),
            (status = 404, description = "No import is running", body = crate::error::ErrorBody),
        ),
    }

    /// List the accounts and conversations that earlier imports have brought, 2,000 at a time by default.
    get "/v1/import/earlier" => earlier_imports {
        tag = "admin", params(ImportedQuery),
        responses((status = 200, description = "A page of accounts and conversations", body = Page<EarlierImport>)),
    }
}

async fn begin_import(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<BeginImport>,
) -> Result<Json<ImportState>, ApiError> {
    Ok(Json(call.begin_import(caller, key.id, params.digest()?).await?.into()))
}

async fn import_status(
    call: RequestContext,
    caller: Caller,
    Params(EmptyQuery {}): Params<EmptyQuery>,
) -> Result<Json<ImportState>, ApiError> {
    Ok(Json(call.import_status(caller).await?.into()))
}

async fn abandon_import(
    call: RequestContext,
    caller: Caller,
    key: Key,
) -> Result<StatusCode, ApiError> {
    call.abandon_import(caller, key.id).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn import_steps(
    call: RequestContext,
    caller: Caller,
    _key: Key,
    Body(params): Body<ImportSteps>,
) -> Result<StatusCode, ApiError> {
    let (import, first, steps) = params.split()?;
    call.import_steps(caller, import, first, steps).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn import_profiles(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<ImportProfiles>,
) -> Result<Json<ProfilesImported>, ApiError> {
    let profile = |Object(ImportedProfile { account, job_title, time_zone })| {
        (AccountId(account.0), SetAbout { job_title, time_zone })
    };
    let profiles = params.profiles.into_iter().map(profile).collect();
    let unknown_time_zones = call.import_profiles(caller, key.id, profiles).await?;
    Ok(Json(ProfilesImported { unknown_time_zones }))
}

async fn imported_accounts(
    call: RequestContext,
    caller: Caller,
    Params(params): Params<ImportedQuery>,
) -> Result<Json<Page<ImportedItem>>, ApiError> {
    let page = call.imported_accounts(caller, params.skip, params.limit).await?;
    Ok(Json(page_of(page, |(id, name)| ImportedItem { id: id.0.to_string(), name: Some(name) })))
}

async fn imported_conversations(
    call: RequestContext,
    caller: Caller,
    Params(params): Params<ImportedQuery>,
) -> Result<Json<Page<ImportedItem>>, ApiError> {
    let page = call.imported_conversations(caller, params.skip, params.limit).await?;
    Ok(Json(page_of(page, |(id, name)| ImportedItem { id: id.0.to_string(), name })))
}

async fn earlier_imports(
    call: RequestContext,
    caller: Caller,
    Params(params): Params<ImportedQuery>,
) -> Result<Json<Page<EarlierImport>>, ApiError> {
    Ok(Json(page_of(
        call.earlier_imports(caller, params.skip, params.limit).await?,
        EarlierImport::from,
    )))
}

fn page_of<T, Item>(page: ImportedPage<T>, item: fn(T) -> Item) -> Page<Item> {
    let items = page.items.into_iter().map(item).collect();
    Page { items, next: page.next.map(|skip| skip.to_string()) }
}

/// The request body of `POST /v1/import`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct BeginImport {
    #[cfg_attr(test, schema(value_type = schema::ImportDigest))]
    digest: String,
}

impl BeginImport {
    pub(crate) fn digest(&self) -> Result<ArchiveDigest, ApiError> {
        super::sso::parse_hash(&self.digest)
            .map_err(|_invalid| ApiError::malformed("`digest` must be 64 hexadecimal digits"))
    }
}

/// The request body of `POST /v1/import/steps`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct ImportSteps {
    /// The id of the running import.
    #[cfg_attr(test, schema(value_type = schema::DecimalId))]
    import: Id,
    /// The number of the first step. An import's steps are numbered from 0.
    first: u64,
    #[cfg_attr(test, schema(value_type = Vec<ImportStep>, max_items = 256))]
    steps: Vec<Object<ImportStep>>,
    /// The origins of the steps, by position.
    #[serde(default)]
    #[cfg_attr(test, schema(value_type = Vec<StepOrigin>, max_items = 256))]
    origins: Vec<Object<StepOrigin>>,
}

impl ImportSteps {
    /// Returns the import, the number of the first step, and the steps.
    pub(crate) fn split(self) -> Result<(ImportId, u64, Vec<SourcedStep>), ApiError> {
        if self.origins.len() > STEPS_PER_REQUEST_MAX {
            return Err(ApiError::malformed("a request cannot have that many `origins`"));
        }
        let mut origins = self.origins.into_iter().map(|Object(origin)| origin.into());
        let steps = self
            .steps
            .into_iter()
            .map(|Object(step)| (step.into(), origins.next().unwrap_or_default()))
            .collect();
        Ok((ImportId(self.import.0), self.first, steps))
    }
}

/// The request body of `POST /v1/import/profiles`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct ImportProfiles {
    #[cfg_attr(test, schema(value_type = Vec<ImportedProfile>, max_items = 32))]
    profiles: Vec<Object<ImportedProfile>>,
}

/// The details of an imported account, as in `PATCH /v1/me`. Omitted fields are unchanged.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
struct ImportedProfile {
    #[cfg_attr(test, schema(value_type = schema::DecimalId))]
    account: Id,
    job_title: Option<String>,
    time_zone: Option<String>,
}

/// The response of `POST /v1/import/profiles`.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct ProfilesImported {
    /// The time zones that were left out, because the node does not know them.
    unknown_time_zones: Vec<String>,
}

/// Pagination parameters for the accounts and conversations of an import.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(crate) struct ImportedQuery {
    /// The number of items to skip: the `next` of the previous page.
    #[serde(default)]
    skip: u64,
    #[cfg_attr(test, param(value_type = Option<schema::Limit>))]
    limit: Option<usize>,
}

/// The result of an account step or a conversation step.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct ImportedItem {
    #[cfg_attr(test, schema(value_type = schema::DecimalId))]
    id: String,
    /// The username or channel name; absent for a direct conversation.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Name>))]
    name: Option<String>,
}

/// The progress of the running import.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct ImportState {
    #[cfg_attr(test, schema(value_type = schema::DecimalId))]
    id: String,
    #[cfg_attr(test, schema(value_type = schema::ImportDigest))]
    digest: String,
    /// The owner who began it.
    by: String,
    #[cfg_attr(test, schema(value_type = schema::Time))]
    began: String,
    /// The number of applied steps, which is also the number of the next one.
    next_step: u64,
    /// Messages that were left out because their channel was deleted during the import.
    skipped_messages: u64,
    /// Reactions, pins, memberships and thread links that were left out because of a limit or a deletion.
    skipped_other: u64,
}

impl From<RunningImport> for ImportState {
    fn from(RunningImport { status, by }: RunningImport) -> Self {
        Self {
            id: status.id.0.to_string(),
            digest: hex::encode(status.digest),
            by,
            began: rfc3339(status.began_us),
            next_step: status.next_step,
            skipped_messages: status.skipped_messages,
            skipped_other: status.skipped_other,
        }
    }
}
