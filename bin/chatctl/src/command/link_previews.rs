//! `previews`: shows or removes the link previews of a message.

use clap::Args;

use crate::{ClientError, app::App, command::messages::with_message_id, output::visible_line};

#[derive(Args, Debug)]
pub(crate) struct PreviewsArgs {
    /// Message id
    id: u64,
    /// Remove them from your message
    #[arg(long)]
    remove: bool,
}

pub(super) async fn run(
    app: &App,
    PreviewsArgs { id, remove }: PreviewsArgs,
) -> Result<(), ClientError> {
    let (client, explain) = (app.client()?, |error| with_message_id(id, error));
    if remove {
        return app
            .output
            .done(&client.remove_link_previews(id).await.map_err(explain)?, "previews removed");
    }
    let previews = client.link_previews(id).await.map_err(explain)?;
    previews
        .iter()
        .try_for_each(|it| app.output.item(it, &visible_line(&format!("{} {}", it.url, it.title))))
}
