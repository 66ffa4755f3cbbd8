//! kubectl and `kogge` with their arguments in one line. Spaces separate the arguments.

use std::{fs, process::Command};

use kogge_testkit::{kubectl, wait_until};

use crate::common::{Kubectl, SOON, kogge, path_with_helm};

#[derive(Debug)]
pub struct Printed {
    pub is_success: bool,
    pub out: String,
    pub err: String,
}

impl Printed {
    fn of(command: &mut Command, line: &str) -> Self {
        let output = command.args(line.split(' ')).output().expect("the program starts");
        let [out, err] =
            [output.stdout, output.stderr].map(|it| String::from_utf8_lossy(&it).into());
        Self { is_success: output.status.success(), out, err }
    }

    #[track_caller]
    pub fn ok(self) -> String {
        assert!(self.is_success, "{self:?}");
        self.out
    }

    #[track_caller]
    pub fn warns(self, text: &str) -> String {
        assert!(self.err.contains(text), "{self:?}");
        self.ok()
    }

    #[track_caller]
    pub fn fails(self, text: &str) {
        assert!(!self.is_success && self.err.contains(text), "{self:?}");
    }
}

impl Kubectl {
    pub fn line(&self, line: &str) -> Printed {
        Printed::of(&mut kubectl::command(&self.binary, &self.kubeconfig), line)
    }

    /// Runs `kogge` in the directory of the kubeconfig.
    pub fn kogge(&self, line: &str) -> Printed {
        assert!(self.kubeconfig.exists(), "kogge would use the user's own kubeconfig");
        let dir = self.kubeconfig.parent().expect("a directory");
        let mut command = kogge();
        command.current_dir(dir).env("KUBECONFIG", &self.kubeconfig).env("PATH", path_with_helm());
        Printed::of(&mut command, line)
    }

    /// Runs a verb, such as `apply`, on manifests.
    #[track_caller]
    pub fn send(&self, verb: &str, manifests: &str) {
        let file = self.kubeconfig.with_file_name("manifests.yaml");
        fs::write(&file, manifests).expect("written");
        self.line(&format!("{verb} -f {}", file.display())).ok();
    }

    /// Waits until the output contains `text`. Any run of white space counts as one space.
    #[track_caller]
    pub fn shows(&self, line: &str, text: &str) {
        wait_until(SOON, &format!("kubectl {line} prints {text:?}"), || {
            let out = self.line(line).out;
            out.split_whitespace().collect::<Vec<_>>().join(" ").contains(text).then_some(())
        });
    }
}
