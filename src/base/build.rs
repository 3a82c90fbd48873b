//! Refuses other systems than Linux. All other crates wait for this one.

use std::env;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    let system = env::var("CARGO_CFG_TARGET_OS").unwrap_or_default();
    if system != "linux" {
        println!(
            "cargo::error=zabkeeper runs on Linux only, and this build is for {system}. Use a \
             virtual machine, or the container image of packaging/docker/Dockerfile."
        );
    }
}
