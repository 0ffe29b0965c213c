//! The top-level help, which groups the commands by task.

use clap::Command;

const TASKS: [(&str, &[&str]); 5] = [
    ("Trial", &["dev", "demo"]),
    ("Setup", &["setup", "invite", "join", "offsite", "retire"]),
    ("Manual setup and container", &["init", "install", "certs", "container"]),
    (
        "Check and repair",
        &[
            "health",
            "continue-alone",
            "restore",
            "recover",
            "wal",
            "salvage",
            "clear-fork",
            "rescue",
        ],
    ),
    ("Documentation", &["man", "completions", "help"]),
];

/// clap has only one heading for subcommands, so each group is rendered with the others hidden.
pub(super) fn by_task(command: Command) -> Command {
    let style = command.get_styles().get_header();
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n\n".to_owned();
    for (task, names) in TASKS {
        let group = command.clone().mut_subcommands(|it| {
            match names.iter().position(|name| *name == it.get_name()) {
                Some(position) => it.display_order(position),
                None => it.hide(true),
            }
        });
        let mut group =
            group.disable_help_subcommand(!names.contains(&"help")).help_template("{subcommands}");
        template += &format!("{style}{task} commands:{style:#}\n{}\n", group.render_help().ansi());
    }
    template += &format!("{style}Options:{style:#}\n{{options}}{{after-help}}");
    command.help_template(template)
}

#[cfg(test)]
mod tests {
    #[test]
    fn every_command_is_under_one_heading() {
        let mut command = crate::cli::args::command();
        let help = command.render_help().to_string();
        assert!(help.contains("\nSetup commands:\n  setup "), "{help}");
        let is_listed_once =
            |it: &clap::Command| help.matches(&format!("\n  {} ", it.get_name())).count() == 1;
        assert!(command.get_subcommands().all(is_listed_once), "{help}");
    }
}
