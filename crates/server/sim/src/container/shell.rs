//! A tiny `sh`: words, quotes, `;`, `&&`, `||` and `exit`. It refuses all other syntax.

use std::{iter::Peekable, str::Chars};

use super::{
    programs,
    sandbox::Sandbox,
    stdio::{Channel, Stdio},
};

/// The exit code of a shell after a syntax error.
const MISUSE: u8 = 2;

/// The script with which k9s opens a shell.
const FIND_SHELL: &str = "command -v bash >/dev/null && exec bash || exec sh";

/// Runs the command of an exec request, and returns its exit code.
pub(crate) async fn exec(command: &[String], sandbox: &Sandbox, stdio: &mut Stdio) -> u8 {
    let (name, args) = programs::split(command);
    if !matches!(name, "sh" | "bash") {
        return programs::run(name, &args, sandbox, stdio).await;
    }
    let mut shell = Shell { sandbox, stdio, code: 0, has_exited: false };
    match args[..] {
        [] | ["-c", FIND_SHELL] => shell.run_input().await,
        ["-c", script] => shell.run(script).await,
        _ => shell.fail("only `sh` and `sh -c SCRIPT` are simulated").await,
    }
    shell.code
}

struct Shell<'a> {
    sandbox: &'a Sandbox,
    stdio: &'a mut Stdio,
    /// The exit code of the last command.
    code: u8,
    has_exited: bool,
}

impl Shell<'_> {
    async fn run_input(&mut self) {
        while !self.has_exited {
            if self.stdio.is_terminal {
                self.stdio.write(format!("{}:/# ", self.sandbox.hostname)).await;
            }
            match self.stdio.read_line().await {
                Ok(Some(line)) => self.run(&String::from_utf8_lossy(&line)).await,
                Ok(None) if self.stdio.is_interrupted => {}
                Ok(None) if self.stdio.is_terminal => return self.stdio.write("\n").await,
                Ok(None) => return,
                Err(message) => self.fail(&message).await,
            }
        }
    }

    async fn run(&mut self, script: &str) {
        let commands = match parse(script) {
            Ok(commands) => commands,
            Err(message) => return self.fail(&message).await,
        };
        for command in commands {
            if self.has_exited || command.after_success.is_some_and(|it| it != (self.code == 0)) {
                continue;
            }
            let (name, args) = programs::split(&command.words);
            if name != "exit" {
                self.code = programs::run(name, &args, self.sandbox, self.stdio).await;
            } else if let Ok(code) = args.first().map_or(Ok(self.code), |it| it.parse()) {
                self.code = code;
                self.has_exited = true;
            } else {
                self.fail("exit needs a number from 0 to 255").await;
            }
        }
    }

    /// Reports an error. Only a shell on a terminal continues after it.
    async fn fail(&mut self, message: &str) {
        self.stdio.send(Channel::Stderr, format!("sh: {message}\n").into()).await;
        self.code = MISUSE;
        self.has_exited = !self.stdio.is_terminal;
    }
}

#[derive(Default)]
struct Command {
    /// True after `&&`, false after `||`.
    after_success: Option<bool>,
    words: Vec<String>,
}

fn parse(script: &str) -> Result<Vec<Command>, String> {
    let mut commands = Vec::new();
    let mut command = Command::default();
    let mut chars = script.chars().peekable();
    while chars.peek().is_some() {
        let after_success = match chars.next_if(|it| ends_word(*it) || *it == '#') {
            Some(';' | '\n') => None,
            Some(it @ ('&' | '|')) if chars.next() == Some(it) => Some(it == '&'),
            Some(it @ ('&' | '|')) => return Err(format!("{it:?} is not simulated")),
            Some('#') => {
                chars.find(|it| *it == '\n');
                None
            }
            Some(_) => continue,
            None => {
                command.words.push(word(&mut chars)?);
                continue;
            }
        };
        if !command.words.is_empty() {
            commands.push(command);
            command = Command { after_success, words: Vec::new() };
        }
    }
    commands.extend(Some(command).filter(|it| !it.words.is_empty()));
    Ok(commands)
}

fn ends_word(letter: char) -> bool {
    letter.is_whitespace() || matches!(letter, ';' | '&' | '|')
}

fn word(chars: &mut Peekable<Chars<'_>>) -> Result<String, String> {
    let mut word = String::new();
    let mut quote = None;
    while let Some(it) = chars.next_if(|it| quote.is_some() || !ends_word(*it)) {
        match (quote, it) {
            (Some(open), _) if open == it => quote = None,
            (None, '\'' | '"') => quote = Some(it),
            (None, '\\') => word.extend(chars.next()),
            (Some('"'), '\\') => {
                word.push(chars.next_if(|it| "$`\"\\".contains(*it)).unwrap_or(it));
            }
            (None | Some('"'), '$' | '`') | (None, '<' | '>' | '(' | ')') => {
                return Err(format!("{it:?} is not simulated"));
            }
            _ => word.push(it),
        }
    }
    quote.map_or(Ok(word), |it| Err(format!("the closing {it} is missing")))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::container::Sandboxes;

    #[track_caller]
    fn check(is_terminal: bool, input: &str, output: &str, code: u8) {
        let pod = json!({"metadata": {"name": "p"}, "status": {"phase": "Running"}});
        let sandbox = Sandboxes::default().open(&pod).unwrap();
        let (mut stdio, mut pipes) = Stdio::new(true, is_terminal);
        pipes.input.take().unwrap().try_send(input.to_owned().into()).unwrap();
        let run = async move { exec(&["/bin/sh".to_owned()], &sandbox, &mut stdio).await };
        let read = async {
            let mut all = Vec::new();
            while let Some((_, chunk)) = pipes.output.recv().await {
                all.extend(chunk);
            }
            String::from_utf8(all).unwrap()
        };
        let found = futures::executor::block_on(futures::future::join(read, run));
        assert_eq!(found, (output.to_owned(), code));
    }

    #[test]
    fn a_script_runs_until_it_exits() {
        check(false, "echo 'a;  $b' \"c\\\"\"d # e\nhostname", "a;  $b c\"d\np\n", 0);
        check(false, "false && echo a || echo b; exit 3; echo c", "b\n", 3);
        check(false, "ls\ncat\nthe rest", "tmp\nthe rest", 0);
    }

    #[test]
    fn other_syntax_is_refused() {
        check(false, "echo a | cat\necho b", "sh: '|' is not simulated\n", 2);
        check(false, "echo $HOME", "sh: '$' is not simulated\n", 2);
        check(false, "echo 'a", "sh: the closing ' is missing\n", 2);
        check(false, &"a".repeat(5000), "sh: a line is longer than 4096 bytes\n", 2);
    }

    #[test]
    fn a_terminal_echoes_and_edits_the_line() {
        check(true, "pwä\x7f\x1b[Ad\r\x04", "p:/# pwä\x08 \x08d\r\n/\r\np:/# \r\n", 0);
        check(true, "no\x03exit 4\r", "p:/# no^C\r\np:/# exit 4\r\n", 4);
    }
}
