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
        let (name, reason) = (&args.name, &person.reason);
        // Only a bind with the person's password would show more.
        let text = if person.admitted {
            format!("{name}: {reason}; the directory can still refuse a locked account or an expired password")
        } else {
            format!("{name} cannot sign in: {reason}")
        };
        app.output.item(person, &visible_line(&text))
    })
}
