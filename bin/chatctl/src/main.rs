//! The chatctl binary: all of it is in the library.
use std::process::ExitCode;

/// An import allocates for every JSON value, and frees on another thread, which is slow with the system's allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    chatctl::main()
}
