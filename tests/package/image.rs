//! A stage of the container image's recipe, built in a tree: the steps that need no network.

use std::fs;

use crate::tree::Tree;
use crate::{package, source};

/// The instructions of a stage, after those of the stage that it begins with.
fn instructions(stage: &str) -> Vec<String> {
    let recipe = fs::read_to_string(source("packaging/docker/Dockerfile")).unwrap();
    let recipe = recipe.replace("\\\n", " ");
    let mut stages = recipe.split("\nFROM ").map(|stage| stage.split_once('\n').unwrap());
    let end = format!(" AS {stage}");
    let (first, own) = stages.find(|(first, _)| first.ends_with(&end)).unwrap();
    let mut all =
        if first.starts_with("zabkeeper ") { instructions("zabkeeper") } else { Vec::new() };
    all.extend(own.lines().map(str::to_owned));
    all
}

/// Commands of a shell that set the variables of a stage.
pub fn environment(stage: &str) -> String {
    let all = instructions(stage);
    let variables = all.iter().filter_map(|instruction| instruction.strip_prefix("ENV "));
    variables.map(|variables| format!("export {variables}; ")).collect()
}

/// A built stage.
pub struct Image {
    pub tree: Tree,
    /// Commands of a shell that set the variables of the recipe.
    environment: String,
}

impl Image {
    /// `None` if this machine cannot have a tree.
    pub fn build(stage: &str) -> Option<Image> {
        let image = Image { tree: Tree::open()?, environment: environment(stage) };
        for instruction in instructions(stage) {
            match instruction.split_once(' ').unwrap_or_default() {
                // The other steps fetch things from registries. The tree has them, or does not need them.
                ("RUN", step) if !step.contains("apt-get") => drop(image.tree.run(step)),
                ("COPY", files) => image.copy(files),
                _ => {}
            }
        }
        Some(image)
    }

    fn copy(&self, files: &str) {
        let (from, to) = files.rsplit_once(' ').unwrap();
        if from == "--from=build /zabkeeper" {
            let archive = self.tree.copy(&package("zabkeeper-", ".tar"));
            self.tree.run(&format!("mkdir {to}; tar -xf {archive} -C {to} --strip-components=1"));
        } else if !from.starts_with("--from=") {
            let file = source(from);
            let name = file.file_name().unwrap().to_str().unwrap();
            self.tree.copy_to(&file, &format!("{to}{}", if to.ends_with('/') { name } else { "" }));
        }
    }

    /// A script for the tree that runs this one as in a container.
    pub fn script(&self, script: &str) -> String {
        format!("{} cd /zabkeeper; {script}", self.environment)
    }

    /// The output of a script that must succeed in the container.
    pub fn run(&self, script: &str) -> String {
        self.tree.run(&self.script(script))
    }
}
