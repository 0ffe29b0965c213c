//! The fold generator reaches every command.

use fold_generator::{Coverage, run};

#[test]
fn every_command_is_accepted_and_rejected_and_none_breaks_the_state() {
    let mut coverage = Coverage::default();
    // Some commands are rarely accepted, so a change of the generator may need more seeds.
    for seed in 0..1_000 {
        if seed < 200 || !coverage.gaps().is_empty() {
            run(seed, 1_500, &mut coverage);
        }
    }
    assert_eq!(coverage.gaps(), [""; 0]);
}
