//! A bot that replies to each message exactly once, with its number of words.
//!
//! Usage: `HOLDFAST_TOKEN=... word_count CURSOR_FILE URL...`

use std::{
    env,
    error::Error,
    fs,
    io::{Write as _, stderr},
    time::Duration,
};

use holdfast_client::{Client, ClientError::Refused, EventKind, Options};

#[tokio::main(flavor = "current_thread")]
pub(crate) async fn main() -> Result<(), Box<dyn Error>> {
    let file = env::args().nth(1).ok_or("usage: word_count CURSOR_FILE URL...")?;
    let nodes = env::args().skip(2).map(|url| url.parse()).collect::<Result<_, _>>()?;
    let token = Some(env::var("HOLDFAST_TOKEN")?);
    let client = Client::new(Options { token, ..Options::new(nodes) })?;
    let cursor = fs::exists(&file)?.then(|| fs::read_to_string(&file)).transpose()?;
    let mut events = client.follow(cursor.map(|text| text.parse()).transpose()?);
    loop {
        let event = events.next().await?;
        if let Some(message) =
            event.message.filter(|it| event.kind == EventKind::Message && !it.bot)
            && let Some(text) = &message.text
        {
            // The request id comes from the message, so a repeated reply has no effect.
            let reply = message.reply(format!("Words: {}", text.split_whitespace().count()))?;
            while let Err(error) = client.send(&reply).await {
                writeln!(stderr(), "message {}: {}", message.id, error.code())?;
                let status = if let Refused { status, .. } = error { status } else { 503 };
                match status {
                    401 => return Err(error.into()),
                    408 | 429 | 500.. => tokio::time::sleep(Duration::from_secs(1)).await,
                    // Final, such as `request_id_conflict` (answered before an edit) or `request_id_expired`.
                    _ => break,
                }
            }
        }
        fs::write(format!("{file}.new"), events.cursor().ok_or("no cursor")?.to_string())?;
        fs::rename(format!("{file}.new"), &file)?;
    }
}
