//! Imported guests. Their steps create suspended members, which become guests before they are unsuspended, so that
//! none is ever an active member.

use std::collections::BTreeSet;

use chat::{AccountId, Rejection, import::ImportId};
use importer::{model::Guest, plan::Plan};
use serde_json::json;

use super::{survey::Survey, transfer::retry};
use crate::{Client, ClientError, PAGE_ITEMS_MAX, Registration, app::all_pages};

/// The guests for whom the import creates an account, by their position in the plan.
fn created<'a>(plan: &'a Plan, owner: &'a str) -> impl Iterator<Item = (usize, Guest)> + 'a {
    let accounts = plan.roster().accounts.iter().zip(&plan.matches().accounts).enumerate();
    accounts.filter_map(move |(at, (account, earlier))| {
        Some((at, account.guest.filter(|_| earlier.is_none() && !account.is_merged(owner))?))
    })
}

/// The guests that this import has created, with their usernames.
pub(super) fn imported(
    plan: &Plan,
    owner: &str,
    import: ImportId,
    accounts: &[(AccountId, String)],
) -> Vec<(String, Guest)> {
    let is_new = |(at, _): &(usize, Guest)| accounts[*at].0.0 > import.0;
    created(plan, owner).filter(is_new).map(|(at, guest)| (accounts[at].1.clone(), guest)).collect()
}

/// Gives the accounts the role, and unsuspends the active ones if the team's sign-up rules allow guests.
pub(super) async fn admit(client: &Client, guests: &[(String, Guest)]) -> Result<(), ClientError> {
    let is_sign_up_rule = |code: &str| {
        [Rejection::RegistrationOpen, Rejection::SsoSignupOpen].iter().any(|it| it.code() == code)
    };
    for (name, guest) in guests {
        let mut result =
            retry(async || client.change_user(name, json!({"role": "guest"})).await).await;
        if result.is_ok() && *guest == Guest::Active {
            result =
                retry(async || client.change_user(name, json!({"suspended": false})).await).await;
        }
        match result {
            Err(error) if !is_sign_up_rule(error.code()) => return Err(error),
            Ok(_) | Err(_) => {}
        }
    }
    Ok(())
}

/// The guests who were active at the source and are suspended here. An earlier run may have left them so.
pub(super) async fn still_suspended(
    client: &Client,
    guests: &[(String, Guest)],
) -> Result<Vec<String>, ClientError> {
    let active = guests.iter().filter(|(_, guest)| *guest == Guest::Active);
    let active: BTreeSet<_> = active.map(|(name, _)| name).collect();
    if active.is_empty() {
        return Ok(Vec::new());
    }
    let people = all_pages(async |after| {
        retry(async || client.filter_people(&[], after, PAGE_ITEMS_MAX).await).await
    })
    .await?;
    let suspended = people.into_iter().filter(|it| it.suspended && active.contains(&it.name));
    Ok(suspended.map(|it| it.name).collect())
}

/// The steps that let the team have guests. There are none if it can have them now.
pub(super) fn prerequisites(survey: &Survey) -> Vec<&'static str> {
    let settings = &survey.settings;
    let steps = [
        (
            settings.registration == Registration::Open,
            "run `chatctl admin settings --registration invite`",
        ),
        (
            settings.sso_signup && settings.sso_group.is_none(),
            "run `chatctl admin settings --sso-group NAME`",
        ),
    ];
    steps.into_iter().filter_map(|(is_needed, step)| is_needed.then_some(step)).collect()
}

/// A warning before the import, if guests would stay suspended.
pub(super) fn warning(plan: &Plan, survey: &Survey) -> Option<String> {
    let count = created(plan, &survey.owner).filter(|(_, guest)| *guest == Guest::Active).count();
    let steps = prerequisites(survey);
    (count > 0 && !steps.is_empty()).then(|| {
        format!("Guests ({count}) stay suspended unless you first {}.", steps.join(", and "))
    })
}
