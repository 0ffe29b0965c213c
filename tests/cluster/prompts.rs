//! A destructive command acts on the object that its prompt has shown.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};

use serde_json::json;
use tests::{operator_cli::Cli, workload::cluster_with_channel};

use crate::PROGRAMS;

#[tokio::test(flavor = "multi_thread")]
async fn a_channel_that_takes_the_name_during_the_prompt_is_spared() {
    let (cluster, owner) = cluster_with_channel(PROGRAMS, 1).await;
    let cli = Cli::logged_in(&cluster, "owner");
    for (action, is_replaced) in
        [("delete", true), ("private", true), ("private", false), ("delete", false)]
    {
        let plain = cli.command(&["channel", action, "general"]);
        let (terminal, device) = pty_process::blocking::open().unwrap();
        let mut child = pty_process::blocking::Command::new(plain.get_program())
            .args(plain.get_args())
            .env_clear()
            .envs(plain.get_envs().filter_map(|(name, value)| Some((name, value?))))
            .spawn(device)
            .unwrap();
        let (mut output, mut printed) = (BufReader::new(&terminal), String::new());
        output.read_line(&mut printed).unwrap();
        if is_replaced {
            owner.change_channel("general", json!({"name": action})).await.unwrap();
            owner.create_channel("general", false, None).await.unwrap();
        }
        writeln!(&terminal, "general").unwrap();
        // Linux ends the output of a closed terminal with an error.
        drop(output.read_to_string(&mut printed));
        assert_eq!(child.wait().unwrap().code(), Some(is_replaced.into()), "{printed}");
        let is_untouched = owner.channel("general").await.is_ok_and(|it| !it.private);
        assert_eq!(is_untouched, is_replaced, "{printed}");
    }
}
