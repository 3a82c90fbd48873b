//! How a command of the binary has ended.

use std::process::Command;

use serde_json::Value;

/// Its exit code and its output.
#[derive(Debug)]
pub struct Outcome {
    pub code: Option<i32>,
    pub out: String,
    pub err: String,
}

/// Runs the binary with these words as its arguments.
pub fn zabkeeper(words: &str) -> Outcome {
    Outcome::of(
        Command::new(env!("CARGO_BIN_EXE_zabkeeper"))
            .args(words.split(' ').filter(|it| !it.is_empty())),
    )
}

impl Outcome {
    pub fn of(command: &mut Command) -> Outcome {
        let output = command.output().unwrap();
        let [out, err] = [output.stdout, output.stderr].map(|it| String::from_utf8(it).unwrap());
        Outcome { code: output.status.code(), out, err }
    }

    /// Checks that it has failed with a message that has this part.
    #[track_caller]
    pub fn assert_refused(&self, part: &str) {
        let is_refused = self.code == Some(1) && self.out.is_empty() && self.err.contains(part);
        assert!(is_refused, "expected {part:?}: {self:?}");
    }

    /// The same for wrong arguments.
    #[track_caller]
    pub fn assert_wrong_usage(&self, part: &str) {
        assert!(self.code == Some(2) && self.err.contains(part), "expected {part:?}: {self:?}");
    }

    /// The output of a command that must have succeeded.
    #[track_caller]
    pub fn done(self) -> String {
        assert_eq!(self.code, Some(0), "{self:?}");
        self.out
    }

    /// The same as JSON.
    #[track_caller]
    pub fn json(self) -> Value {
        serde_json::from_str(&self.done()).unwrap()
    }
}
