//! The four facts about a team, from flags or from questions on a terminal.

use std::{
    collections::BTreeSet,
    io::{BufRead, Write},
};

use anyhow::{Context as _, anyhow, bail};
use kogge_model::{names, terminal::is_control};
use kogge_placement::reserved::{RESERVED_NAMESPACES, is_system};

/// clap would repeat a refused value, and a URL may have a password. So [`Team::read`] checks them.
#[derive(Debug, Default, clap::Args)]
#[group(skip)]
pub struct Flags {
    /// Write a team's file instead. Its namespace gets this name
    #[arg(long, value_name = "NAME", num_args = 0..=1, default_missing_value = "")]
    team: Option<String>,
    /// The team's Git repository, with https or ssh
    #[arg(long, value_name = "URL", requires = "team")]
    repository: Option<String>,
    /// The group of the team's developers, as the hub knows it, such as sso:ledger
    #[arg(long, requires = "team")]
    group: Option<String>,
    /// Values of the clusters' label env, in the order of a release. The last needs an approval
    #[arg(long, value_name = "NAMES", requires = "team")]
    environments: Option<String>,
}

#[derive(Debug, PartialEq, Eq)]
pub struct Team {
    pub name: String,
    pub repository: String,
    pub group: String,
    /// At least one, and each only once.
    pub environments: Vec<String>,
}

pub struct Terminal<'a> {
    pub input: &'a mut dyn BufRead,
    pub output: &'a mut dyn Write,
}

struct Question<T> {
    flag: &'static str,
    text: &'static str,
    parse: fn(&str) -> Result<T, String>,
}

const NAME: Question<String> = Question { flag: "--team", text: "Name of the team", parse: name };
const REPOSITORY: Question<String> =
    Question { flag: "--repository", text: "URL of its Git repository", parse: repository };
const GROUP: Question<String> =
    Question { flag: "--group", text: "Group of its developers, such as sso:ledger", parse: group };
const ENVIRONMENTS: Question<Vec<String>> = Question {
    flag: "--environments",
    text: "Environments in order, such as staging,production",
    parse: environments,
};

impl Flags {
    pub fn is_set(&self) -> bool {
        self.team.is_some()
    }
}

impl Team {
    /// Asks on the terminal for each value that the flags lack.
    pub fn read(flags: &Flags, mut terminal: Option<Terminal<'_>>) -> anyhow::Result<Self> {
        let name = flags.team.as_deref().filter(|it| !it.is_empty());
        Ok(Self {
            name: NAME.answer(name, &mut terminal)?,
            repository: REPOSITORY.answer(flags.repository.as_deref(), &mut terminal)?,
            group: GROUP.answer(flags.group.as_deref(), &mut terminal)?,
            environments: ENVIRONMENTS.answer(flags.environments.as_deref(), &mut terminal)?,
        })
    }
}

impl<T> Question<T> {
    fn answer(
        &self,
        given: Option<&str>,
        terminal: &mut Option<Terminal<'_>>,
    ) -> anyhow::Result<T> {
        let Self { flag, text, parse } = self;
        if let Some(given) = given {
            return parse(given).map_err(|why| anyhow!("{flag}: {why}; no file was written"));
        }
        let Some(Terminal { input, output }) = terminal else {
            bail!("{flag} is missing ({text}); no file was written")
        };
        loop {
            write!(output, "{text}: ")?;
            output.flush()?;
            let mut line = String::new();
            if input.read_line(&mut line).context("could not read the answer")? == 0 {
                bail!("{flag} is missing ({text}); no file was written");
            }
            match parse(line.trim()) {
                Ok(value) => return Ok(value),
                Err(why) => writeln!(output, "  {why}")?,
            }
        }
    }
}

fn label(text: &str) -> Result<String, String> {
    let rule = "must have up to 63 lower-case letters and digits, with - between them";
    names::dns_label(text).map(|()| text.to_owned()).map_err(|_| format!("{text:?} {rule}"))
}

fn name(text: &str) -> Result<String, String> {
    let is_taken = text == "default" || is_system(text) || RESERVED_NAMESPACES.contains(&text);
    if is_taken {
        return Err(format!("the namespace {text:?} belongs to Kubernetes, kogge or an add-on"));
    }
    if text == "kustomization" {
        return Err("a file of this name would replace the list of the fleet's objects".to_owned());
    }
    label(text)
}

/// No error repeats the URL, since it may have a password.
fn repository(url: &str) -> Result<String, String> {
    let refuse = |why: &str| Err(why.to_owned());
    let Some((scheme @ ("https" | "http" | "ssh"), rest)) = url.split_once("://") else {
        return refuse("must start with https:// or ssh://, as in ssh://git@example.com/ledger");
    };
    let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
    let (user, host) = authority.rsplit_once('@').unwrap_or(("", authority));
    if user.contains(':') || scheme != "ssh" && !user.is_empty() {
        return refuse("must have no login, since the file goes into Git; a Secret has the login");
    }
    // The URL is also a pattern of the TenantPolicy, where `*` would allow other repositories.
    let is_plain = |it: char| it.is_ascii_alphanumeric() || "-._~/:@%+".contains(it);
    if let Some(other) = rest.chars().find(|it| !is_plain(*it)) {
        return Err(format!("must not contain {other:?}"));
    }
    if host.is_empty() || path.split('/').all(str::is_empty) {
        return refuse("must have a host and a path, as in https://example.com/ledger");
    }
    if host.split_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_err()) {
        return refuse("must have a port after the colon; before the path, replace : by /");
    }
    if scheme == "http" && !matches!(host.split(':').next(), Some("localhost" | "127.0.0.1")) {
        return refuse("must start with https://, since http would send the token in plain text");
    }
    if path.split('/').any(|it| it == "." || it == "..") {
        return refuse("must not have . or .. in its path");
    }
    Ok(url.to_owned())
}

fn group(text: &str) -> Result<String, String> {
    if text.is_empty() || text.trim() != text || text.contains(is_control) {
        return Err("must be one line of text, without spaces around it".to_owned());
    }
    if ["system:", "kubeadm:"].iter().any(|it| text.starts_with(it)) {
        return Err(format!("{text:?} is a group of Kubernetes; name the team's own group"));
    }
    Ok(text.to_owned())
}

fn environments(text: &str) -> Result<Vec<String>, String> {
    let all = text.split(',').map(|it| label(it.trim())).collect::<Result<Vec<_>, _>>()?;
    let mut seen = BTreeSet::new();
    match all.iter().find(|it| !seen.insert(*it)) {
        Some(twice) => Err(format!("{twice:?} is listed twice")),
        None => Ok(all.clone()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check<T: std::fmt::Debug>(question: &Question<T>, refused: &[(&str, &str)]) {
        for (value, reason) in refused {
            let error = question.answer(Some(value), &mut None).unwrap_err().to_string();
            assert!(error.starts_with(question.flag) && error.contains(reason), "{value}: {error}");
            assert!(!error.contains("hunter2"), "{error}");
        }
    }

    #[test]
    fn bad_value_is_refused_with_its_flag_and_the_reason() {
        check(
            &NAME,
            &[("Ledger", "lower-case"), ("../a", "lower-case"), ("kustomization", "file")],
        );
        check(&NAME, &[("kube-a", "belongs"), ("kogge-system", "belongs"), ("velero", "belongs")]);
        check(&GROUP, &[("", "one line"), ("a\nb", "one line"), ("system:masters", "own group")]);
        check(&ENVIRONMENTS, &[("a,,b", "lower-case"), ("a,b,a", "twice"), ("", "lower-case")]);
        check(
            &REPOSITORY,
            &[
                ("git@example.com:a/b", "ssh://"),
                ("file:///srv/a", "https://"),
                ("http://example.com/a", "https://"),
                ("ssh://git@example.com:org/a", "replace : by /"),
                ("https://hunter2@example.com/a", "no login"),
                ("ssh://git:hunter2@example.com/a", "no login"),
                ("https://example.com/**", "'*'"),
                ("https://example.com/a?token=hunter2", "'?'"),
                ("https://example.com/", "a path"),
                ("https://example.com/a/../b", ".."),
            ],
        );
    }

    #[test]
    fn terminal_is_asked_only_for_missing_values_until_they_are_valid() {
        let flags =
            Flags { team: Some(String::new()), group: Some("a".to_owned()), ..Flags::default() };
        let mut input = "Ledger\nledger\nssh://git@example.com/a\ntest, live\n".as_bytes();
        let mut output = Vec::new();
        let terminal = Terminal { input: &mut input, output: &mut output };
        let team = Team::read(&flags, Some(terminal)).unwrap();
        assert_eq!([team.name, team.repository], ["ledger", "ssh://git@example.com/a"]);
        assert_eq!(team.environments, ["test", "live"]);
        let asked = String::from_utf8(output).unwrap();
        assert!(asked.matches(NAME.text).count() == 2 && !asked.contains(GROUP.text), "{asked}");
    }

    #[test]
    fn missing_flag_is_named_without_a_terminal_or_after_its_end() {
        let flags = Flags { team: Some("ledger".to_owned()), ..Flags::default() };
        let mut input = "".as_bytes();
        let mut output = Vec::new();
        for terminal in [None, Some(Terminal { input: &mut input, output: &mut output })] {
            let error = Team::read(&flags, terminal).unwrap_err().to_string();
            assert!(error.starts_with("--repository is missing"), "{error}");
        }
    }
}
