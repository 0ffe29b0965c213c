//! `admin ldap`: explains whether a person from the directory can sign in.

use clap::Args;

use crate::{ClientError, app::App, output::visible_line};

#[derive(Args, Debug)]
pub(crate) struct LdapArgs {
    /// The name that the person types to sign in
    name: String,
}

pub(super) async fn run(app: &App, args: &LdapArgs) -> Result<(), ClientError> {
    let check = app.client()?.check_ldap(Some(&args.name)).await?;
    check.person.iter().try_for_each(|person| {
        let verdict = if person.admitted { "can sign in" } else { "cannot sign in" };
        let text = format!("{} {verdict}: {}", args.name, person.reason);
        app.output.item(person, &visible_line(&text))
    })
}
