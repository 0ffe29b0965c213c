//! The headings under which `--help` lists the commands. clap has only one heading for subcommands.

use clap::Command;

const GROUPS: [(&str, &str); 8] = [
    (
        "Chat",
        "chat send read follow inbox search mentions threads thread mark unread remind scheduled",
    ),
    ("Message", "edit delete react reactions pin pins save saved file previews"),
    ("Channel and people", "channels channel group close users presence usergroups"),
    ("Account", "register login logout whoami passwd reset-password account"),
    ("Team", "admin usergroup emoji import export"),
    ("Integration", "token tokens bot bots hook hooks command commands"),
    ("Cluster", "doctor cluster backup bench"),
    ("Other", "completions man"),
];

/// The replacement for `{all-args}` in the help template of `top`.
pub(super) fn template(top: &Command) -> String {
    let style = top.get_styles().get_header();
    let sections = GROUPS.iter().enumerate().map(|(at, (heading, names))| {
        let rows = names.split(' ').filter_map(|name| {
            Some(Command::new(name).about(top.find_subcommand(name)?.get_about()?.clone()))
        });
        let list = Command::new("chatctl")
            .subcommands(rows)
            .disable_help_subcommand(at + 1 < GROUPS.len())
            .max_term_width(super::HELP_COLUMNS_MAX)
            .help_template("{subcommands}")
            .render_help();
        format!("{style}{heading} commands:{style:#}\n{}\n", list.ansi())
    });
    format!("{}{style}Global options:{style:#}\n{{options}}", String::from_iter(sections))
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_help_lists_every_command_once() {
        let mut command = crate::args::command();
        let help = command.render_help().to_string();
        assert!(help.contains("\nCluster commands:\n  doctor "), "{help}");
        for name in command.get_subcommands().map(clap::Command::get_name) {
            assert_eq!(help.matches(&format!("\n  {name} ")).count(), 1, "{name}");
        }
    }
}
