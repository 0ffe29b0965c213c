//! The chatctl program, built with the tests that use it, so that it is always the current one.

use std::process::ExitCode;

fn main() -> ExitCode {
    tests::kill_on_exit::end_with_parent();
    chatctl::main()
}
