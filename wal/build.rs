//! Stops the build with one message on systems other than Unix. `compile_error!` would be followed by an error for
//! each Unix-only call.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    if std::env::var_os("CARGO_CFG_UNIX").is_none() {
        println!(
            "cargo::error=The log needs a Unix system. For the Holdfast server, use the container image: \
             see docs/operations/containers.md."
        );
    }
}
