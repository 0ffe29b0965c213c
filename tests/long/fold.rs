//! The fold generator reaches every command.

use fold_generator::{Coverage, run};

#[test]
fn every_command_is_accepted_and_rejected_and_none_breaks_the_state() {
    let mut coverage = Coverage::default();
    // The rarest commands are accepted in about one seed of 1,000, and every change of the generator moves those seeds.
    for seed in 0..10_000 {
        if seed < 200 || !coverage.gaps().is_empty() {
            run(seed, 1_500, &mut coverage);
        }
    }
    assert_eq!(coverage.gaps(), [""; 0]);
}
