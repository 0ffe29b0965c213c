//! Mutation tests of the advice to operators. Each brings back a fault that release 0.7.0 had.

use super::{
    mutant::{By::Obedient, Mutant},
    runtime::RUNTIME,
};

const ADVICE: &str = "bin/advice";
const ENGINE: &str = "bin/node/engine";
const NODE: &str = "bin/node";

pub(super) const MUTANTS: &[Mutant] = &[
    Mutant {
        trap: None,
        name: "date-not-checked",
        removed: "confirming only the date that the operator has seen",
        caught: Obedient("1", "WrongClock"),
        changes: &[
            ("bin/chatctl", "try_for_each(|it| «check_date(app, it, date)»)", "Ok(())"),
            (ADVICE, "«Self::default().or_wrong_clock(on)».or(When::Otherwise", "Self::default()"),
        ],
    },
    Mutant {
        trap: None,
        name: "former-host-admitted",
        removed: "keeping a removed host from taking the place of a replaced one",
        caught: Obedient("3", "SuccessorLost"),
        changes: &[
            (NODE, "member.id).chain(«self.joiners.iter()».copied())", "[].iter()"),
            (NODE, "taken().fold(«self.highest_node_id»", "0"),
            (NODE, "if may_replace(member) && «status.joiners.contains(&member.id)» =>", "false"),
            (ADVICE, ".or(«When::FormerHostRuns(id)»,", "When::Lasts"),
        ],
    },
    Mutant {
        trap: None,
        name: "rollback-forgotten",
        removed: "naming a recovery when the last voter's disk is an older copy",
        caught: Obedient("3", "LastVoterRolledBack"),
        changes: &[
            (RUNTIME, "self.nodes().entry(node).or_default().rolled_back = «Some(held)»;", "None"),
            (ENGINE, "«site().unusable_data(true)»", "site().readmit(*id, On::Here)"),
        ],
    },
    Mutant {
        trap: None,
        name: "hint-raises-finding",
        removed: "taking other nodes' addresses in node.toml only as hints",
        caught: Obedient("3", "Moved"),
        changes: &[(ENGINE, ".find(|it| «it.node == parts.me»)", "true")],
    },
];
