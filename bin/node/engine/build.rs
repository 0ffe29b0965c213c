//! Stops the build with one message on systems other than Linux. `compile_error!` would be followed by an error for
//! each Linux-only call.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    if std::env::var("CARGO_CFG_TARGET_OS").is_ok_and(|system| system != "linux") {
        println!(
            "cargo::error=The Holdfast server runs only on Linux. Use the container image instead: \
             see docs/operations/containers.md. To build only the client, run `cargo build -p chatctl`."
        );
    }
}
