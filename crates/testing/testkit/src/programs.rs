//! Runs a program to its end: its arguments, the place where it runs, and what it has printed.

use std::{
    env, io,
    net::{SocketAddr, TcpStream},
    path::{Path, PathBuf},
    process::Command,
};

use crate::{kubectl::on_path, skip};

/// Environment variable with a binary to test instead of the one of this build.
pub const KOGGE: &str = "KOGGE_BINARY";

/// Whether the PATH has one of these programs. Otherwise the test returns: see [`skip::unless`].
#[track_caller]
pub fn has_one_of(programs: &[&str]) -> bool {
    let found = programs.iter().find_map(|it| on_path(it));
    skip::unless(found, &format!("{} is not installed", programs.join(" or "))).is_some()
}

/// The path of kogge's binary. Cargo puts it beside xtask, and beside the tests' folder `deps`.
pub fn kogge_path() -> PathBuf {
    let built = || {
        let program = env::current_exe().expect("a program has a path");
        let folder = program.parent().expect("a program is in a folder");
        if folder.ends_with("deps") { folder.with_file_name("kogge") } else { folder.join("kogge") }
    };
    env::var_os(KOGGE).map_or_else(built, PathBuf::from)
}

/// Returns a command for kogge's binary.
pub fn kogge() -> Command {
    Command::new(kogge_path())
}

/// A machine or a network namespace on which programs run, and from which clients connect.
pub trait Place: Send + Sync {
    fn command(&self, program: &Path) -> Command;
    fn connect(&self, address: SocketAddr) -> io::Result<TcpStream>;
}

/// Arguments: a line in which spaces separate them, or a list.
pub trait Words {
    fn words(&self) -> Vec<&str>;
}

impl Words for str {
    fn words(&self) -> Vec<&str> {
        self.split(' ').filter(|it| !it.is_empty()).collect()
    }
}

impl Words for String {
    fn words(&self) -> Vec<&str> {
        self.as_str().words()
    }
}

impl<T: AsRef<str>> Words for [T] {
    fn words(&self) -> Vec<&str> {
        self.iter().map(AsRef::as_ref).collect()
    }
}

impl<T: AsRef<str>, const N: usize> Words for [T; N] {
    fn words(&self) -> Vec<&str> {
        self.as_slice().words()
    }
}

impl<T: AsRef<str>> Words for Vec<T> {
    fn words(&self) -> Vec<&str> {
        self.as_slice().words()
    }
}

impl<T: Words + ?Sized> Words for &T {
    fn words(&self) -> Vec<&str> {
        (**self).words()
    }
}

/// The result of a program that has ended.
#[derive(Debug)]
#[must_use = "the program may have failed"]
pub struct Printed {
    pub arguments: String,
    pub is_success: bool,
    pub code: Option<i32>,
    pub out: String,
    pub err: String,
}

impl Printed {
    /// Runs the command.
    ///
    /// # Panics
    /// If the program does not start.
    #[track_caller]
    pub fn of(command: &mut Command) -> Self {
        let program = command.get_program().display().to_string();
        let output = match command.output() {
            Ok(output) => output,
            Err(error) => panic!("could not run {program}: {error}"),
        };
        let arguments: Vec<_> = command.get_args().map(|it| it.to_string_lossy()).collect();
        Self {
            arguments: arguments.join(" "),
            is_success: output.status.success(),
            code: output.status.code(),
            out: String::from_utf8_lossy(&output.stdout).into(),
            err: String::from_utf8_lossy(&output.stderr).into(),
        }
    }

    /// Returns the output of a program that has succeeded.
    #[track_caller]
    pub fn ok(self) -> String {
        assert!(self.is_success, "{self:?}");
        self.out
    }

    /// Like `ok`, and the error output must contain `text`.
    #[track_caller]
    pub fn warns(self, text: &str) -> String {
        assert!(self.err.contains(text), "{self:?}");
        self.ok()
    }

    /// The program must have failed, with `text` in its error output.
    #[track_caller]
    pub fn fails(self, text: &str) {
        assert!(!self.is_success && self.err.contains(text), "{self:?}");
    }

    /// The output, or the error output of a program that has failed.
    pub fn result(self) -> Result<String, String> {
        if self.is_success { Ok(self.out) } else { Err(self.err) }
    }
}
