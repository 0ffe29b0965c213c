//! More seeds of the fold generator than its own tests run.

use fold_generator::{Coverage, run};

#[test]
fn further_commands_do_not_break_the_state() {
    (40..200).for_each(|seed| run(seed, 1_500, &mut Coverage::default()));
}
