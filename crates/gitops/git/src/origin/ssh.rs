//! Git over SSH. Uses the `ssh` program, as git does, since it supports agents, jump hosts and all
//! kinds of keys.
//!
//! The errors that `ssh` prints go to a file. They distinguish a refused key from an unknown host.
//! A tenant's `ssh` opens no connection itself, but gets one that has passed the gate.
//! The connection is closed if the remote sends nothing for the timeout.

use std::fs;
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, ExitStatus, Stdio};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use gix_transport::Protocol;
use gix_transport::client::blocking_io::Transport;
use gix_transport::client::git::{ConnectMode, blocking_io::Connection};
use kogge_fetch::{Proxy, Tunnel};
use kogge_model::locks;
use tempfile::TempDir;

use super::Fault;
use super::identity::{converted, is_encrypted, private_file};
use super::meter::Meter;
use super::wire::Connect;
use crate::error::FetchError;
use crate::remote::{Access, Credentials, Remote};

/// The user for URLs without one. Git hosts have no other.
const USER: &str = "git";
const PORT: u16 = 22;
/// The file for ssh's standard error, in the directory of a session.
const ERRORS: &str = "errors";
/// Prints the passphrase for ssh. An argument or a variable would show it to other programs.
const ASKPASS: &str = "#!/bin/sh\nexec cat \"${0%/*}/passphrase\"";

pub(super) struct Connector {
    /// `ssh`, except in tests.
    program: PathBuf,
    url: gix::Url,
    redacted: String,
    credentials: Credentials,
    timeout: Duration,
    access: Access,
    /// With the addresses that the proxy may have.
    proxy: Option<(Proxy, Access)>,
}

impl Connector {
    pub(super) fn new(mut url: gix::Url, remote: &Remote) -> Result<Self, FetchError> {
        let bad =
            |reason: &str| FetchError::BadUrl { url: remote.redacted(), reason: reason.to_owned() };
        match (url.host_argument_safe(), url.user_argument_safe(), url.user()) {
            (None, ..) => return Err(bad("the host is missing, or starts with a dash")),
            (_, None, Some(_)) => return Err(bad("the user starts with a dash")),
            _ => {}
        }
        if url.path_argument_safe().is_none() {
            return Err(bad("the path starts with a dash"));
        }
        let refused = |reason: &str| FetchError::BadCredentials { reason: reason.to_owned() };
        let identity = &remote.credentials.identity;
        let known_hosts = &remote.credentials.known_hosts;
        // ssh would otherwise use the keys and the known hosts of the hub's user.
        if remote.access == Access::Network && (identity.is_none() || known_hosts.is_none()) {
            let reason =
                "ssh needs a key; name a Secret with identity and known_hosts in secretRef";
            return Err(refused(reason));
        }
        if identity.as_deref().is_some_and(is_encrypted) && remote.credentials.password.is_none() {
            return Err(refused("identity is encrypted; add its passphrase as password"));
        }
        // Without a key, ssh may take the user from the configuration of the machine.
        if url.user().is_none() && identity.is_some() {
            url.set_user(Some(USER.to_owned()));
        }
        Ok(Self {
            program: "ssh".into(),
            proxy: proxy(&url, remote),
            url,
            redacted: remote.redacted(),
            credentials: remote.credentials.clone(),
            timeout: remote.timeout,
            access: remote.access,
        })
    }

    /// Connects for ssh, if there is a proxy or the gate applies.
    fn tunnel(&self) -> Result<Option<Tunnel>, FetchError> {
        let unreachable = |reason| FetchError::Unreachable { url: self.redacted.clone(), reason };
        let proxy = match &self.proxy {
            None if self.access == Access::Machine => return Ok(None),
            Some((proxy, _)) if !proxy.is_socks() => {
                return Err(unreachable("ssh needs a socks5 proxy".to_owned()));
            }
            proxy => proxy.as_ref().map(|(proxy, access)| (proxy, *access)),
        };
        let (host, port) = server(&self.url);
        let tunnel = self.access.connect(host, port, proxy, self.timeout);
        tunnel.and_then(Tunnel::to).map(Some).map_err(|it| unreachable(it.to_string()))
    }

    /// The name of the server in `known_hosts`. Without a tunnel, ssh also accepts an entry that
    /// lacks the port.
    fn host_alias(&self, directory: &Path) -> String {
        let (host, port) = server(&self.url);
        let host = host.trim_matches(['[', ']']).to_lowercase();
        let is_known = |name: &str| {
            let mut search = Command::new("ssh-keygen");
            search.args(["-F", name, "-f"]).arg(directory.join("known_hosts"));
            search.output().is_ok_and(|it| it.status.success())
        };
        let with_port = format!("[{host}]:{port}");
        if port == PORT || !is_known(&with_port) && is_known(&host) { host } else { with_port }
    }

    /// Lets ssh read the passphrase of the key, or else forbids all prompts.
    fn add_passphrase(&self, ssh: &mut Command, directory: &Path) -> io::Result<()> {
        let needs_it = self.credentials.identity.as_deref().is_some_and(is_encrypted);
        let Some(passphrase) = self.credentials.password.as_ref().filter(|_| needs_it) else {
            ssh.args(["-o", "BatchMode=yes"]).env_remove("SSH_ASKPASS");
            return Ok(());
        };
        private_file(directory, "passphrase", passphrase, 0o600)?;
        ssh.env("SSH_ASKPASS", private_file(directory, "askpass", ASKPASS, 0o700)?);
        ssh.env("SSH_ASKPASS_REQUIRE", "force");
        ssh.args(["-o", "PreferredAuthentications=publickey", "-o", "NumberOfPasswordPrompts=1"]);
        Ok(())
    }

    /// The command of ssh. Writes the key and the known hosts to `directory`.
    fn command(&self, directory: &Path, tunnel: Option<&Tunnel>) -> io::Result<Command> {
        let mut ssh = Command::new(&self.program);
        if self.access == Access::Network {
            // Excludes Kerberos tickets, hardware keys and the machine's configuration, which could
            // name keys and programs.
            ssh.args(["-F", "none", "-o", "PreferredAuthentications=publickey"]);
            ssh.env_remove("SSH_AUTH_SOCK").env_remove("SSH_SK_PROVIDER");
        }
        self.add_passphrase(&mut ssh, directory)?;
        let mut option = |it: String| {
            ssh.args(["-o", &it]);
        };
        option("LogLevel=ERROR".to_owned());
        option("SendEnv=GIT_PROTOCOL".to_owned());
        option(format!("ConnectTimeout={}", self.timeout.as_secs().max(1)));
        if let Some(identity) = &self.credentials.identity {
            let identity = converted(identity).unwrap_or_else(|| identity.clone());
            let file = private_file(directory, "identity", identity.trim_end(), 0o600)?;
            option(format!("IdentityFile={}", quoted(&file)));
            option("IdentitiesOnly=yes".to_owned());
            option("IdentityAgent=none".to_owned());
        }
        if let Some(known_hosts) = &self.credentials.known_hosts {
            let file = private_file(directory, "known_hosts", known_hosts.trim_end(), 0o600)?;
            option(format!("UserKnownHostsFile={}", quoted(&file)));
            option("GlobalKnownHostsFile=/dev/null".to_owned());
            option("StrictHostKeyChecking=yes".to_owned());
        }
        if tunnel.is_some() {
            option("HostName=127.0.0.1".to_owned());
            option(format!("HostKeyAlias={}", self.host_alias(directory)));
        }
        if let Some(port) = tunnel.map(|it| it.port).or(self.url.port) {
            ssh.args(["-p", &port.to_string()]);
        }
        let host = self.url.host().unwrap_or_default();
        ssh.arg(self.url.user().map_or_else(|| host.to_owned(), |user| format!("{user}@{host}")));
        let path = gix::url::expand_path::for_shell(self.url.path.clone());
        ssh.arg(format!("git-upload-pack {}", shell_quoted(&path.to_string())));
        ssh.env("GIT_PROTOCOL", "version=2");
        Ok(ssh)
    }
}

fn server(url: &gix::Url) -> (&str, u16) {
    (url.host().unwrap_or_default(), url.port.unwrap_or(PORT))
}

/// The proxy of the remote, or that of `ALL_PROXY`. Without a key in a Secret, the configuration of
/// the hub's user decides instead of the variable.
fn proxy(url: &gix::Url, remote: &Remote) -> Option<(Proxy, Access)> {
    if let Some(proxy) = &remote.proxy {
        return Some((proxy.clone(), remote.access));
    }
    remote.credentials.identity.as_ref()?;
    Some((Proxy::socks_from_environment(server(url))?, Access::Machine))
}

/// Quotes a path for ssh_config, where a blank would end the name and a percent sign starts a
/// token.
fn quoted(path: &Path) -> String {
    format!("\"{}\"", path.display().to_string().replace('%', "%%"))
}

fn shell_quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', "'\\''"))
}

impl Connect for Connector {
    fn connect(
        &self,
        fault: &Fault,
        meter: &Meter,
    ) -> Result<Box<dyn Transport + Send>, FetchError> {
        let unreachable = |error: io::Error| {
            let reason = match error.kind() {
                io::ErrorKind::NotFound => "ssh is not installed on this machine".to_owned(),
                _ => format!("could not start ssh: {error}"),
            };
            FetchError::Unreachable { url: self.redacted.clone(), reason }
        };
        let directory = tempfile::tempdir().map_err(unreachable)?;
        let errors = fs::File::create(directory.path().join(ERRORS)).map_err(unreachable)?;
        let tunnel = self.tunnel()?;
        let mut child = self
            .command(directory.path(), tunnel.as_ref())
            .and_then(|mut it| {
                it.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(errors).spawn()
            })
            .map_err(unreachable)?;
        let (Some(stdin), Some(stdout)) = (child.stdin.take(), child.stdout.take()) else {
            return Err(unreachable(io::Error::other("it has no standard input")));
        };
        let child = Arc::new(Mutex::new(child));
        let session = Session {
            watch: watch(Arc::clone(&child), self.timeout, self.redacted.clone(), fault.clone()),
            child,
            redacted: self.redacted.clone(),
            fault: fault.clone(),
            directory,
            host: server(&self.url).0.to_owned(),
            tunnel,
        };
        let output = meter.reading(Output { stdout, session });
        let path = self.url.path.clone();
        let none: Option<(String, Option<u16>)> = None;
        let connection = Connection::new(
            output,
            Input(stdin),
            Protocol::V2,
            path,
            none,
            ConnectMode::Process,
            false,
        );
        Ok(Box::new(connection.custom_url(Some(self.url.to_bstring()))))
    }
}

/// Ends ssh if the returned channel has no message for `timeout`. Closing the channel ends the
/// watch.
fn watch(child: Arc<Mutex<Child>>, timeout: Duration, url: String, fault: Fault) -> Sender<()> {
    let (activity, silence) = channel();
    std::thread::spawn(move || {
        loop {
            match silence.recv_timeout(timeout) {
                Ok(()) => {}
                Err(RecvTimeoutError::Disconnected) => return,
                Err(RecvTimeoutError::Timeout) => {
                    let reason = format!("it sent nothing for {} s", timeout.as_secs());
                    fault.note(FetchError::Unreachable { url, reason });
                    let _ = locks::lock(&child).kill();
                    return;
                }
            }
        }
    });
    activity
}

/// A running ssh. Dropping it ends ssh and removes its files.
struct Session {
    watch: Sender<()>,
    child: Arc<Mutex<Child>>,
    redacted: String,
    fault: Fault,
    directory: TempDir,
    host: String,
    tunnel: Option<Tunnel>,
}

impl Session {
    /// Records the cause if ssh failed.
    fn explain(&self) {
        if self.ended().is_some_and(|it| it.success()) {
            return;
        }
        let errors = fs::read(self.directory.path().join(ERRORS)).unwrap_or_default();
        // A temporary file or port would make the message new at each attempt.
        let key = self.directory.path().join("identity").display().to_string();
        let mut errors = String::from_utf8_lossy(&errors).replace(&key, "identity");
        if let Some(Tunnel { port, .. }) = &self.tunnel {
            errors = errors.replace(&format!(" port {port}"), "").replace("127.0.0.1", &self.host);
        }
        self.fault.note(cause(&self.redacted, &errors));
    }

    /// The exit status. ssh has closed its output and normally ends at once. This waits for half a
    /// second at most, and without the lock, so that [`watch`] can still end a session that hangs.
    fn ended(&self) -> Option<ExitStatus> {
        for _ in 0..50 {
            let ended = locks::lock(&self.child).try_wait();
            if let Ok(Some(status)) = ended {
                return Some(status);
            }
            std::thread::sleep(Duration::from_millis(10));
        }
        None
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        let mut child = locks::lock(&self.child);
        let _ = child.kill();
        let _ = child.wait();
    }
}

/// Interprets the errors that ssh and the remote printed.
fn cause(url: &str, errors: &str) -> FetchError {
    let lines = errors
        .lines()
        .map(|it| it.trim().trim_start_matches("remote: "))
        .filter(|it| !it.is_empty());
    // The name of the temporary file would make the message new at each attempt.
    let is_noise = |it: &str| it.starts_with(['@', '*']) || it.contains("/known_hosts");
    let lines: Vec<&str> = lines.filter(|it| !is_noise(it) && *it != "remove with:").collect();
    let url = url.to_owned();
    let reason = lines.join("; ");
    let lower = reason.to_lowercase();
    let has = |texts: &[&str]| texts.iter().any(|it| lower.contains(it));
    if has(&[
        "host key verification failed",
        "host identification has changed",
        "no matching host key",
    ]) {
        let reason = format!("{reason}; its key must be in known_hosts (ssh-keyscan prints it)");
        FetchError::HostKey { url, reason }
    } else if has(&[
        "permission denied",
        "too many authentication failures",
        "error in libcrypto",
        "invalid format",
    ]) {
        FetchError::AuthRefused { url, reason }
    } else if has(&["does not appear to be a git", "not found", "does not exist", "no such file"])
        && !has(&["git-upload-pack: not found", "command not found"])
    {
        FetchError::RemoteGone { url, reason }
    } else {
        let reason = if reason.is_empty() {
            "ssh ended without an error message".to_owned()
        } else {
            reason
        };
        FetchError::Unreachable { url, reason }
    }
}

/// The data from the remote. If it ends too early, the errors of ssh have the cause.
struct Output {
    stdout: ChildStdout,
    session: Session,
}

impl Read for Output {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let _ = self.session.watch.send(());
        let read = self.stdout.read(buffer);
        if matches!(read, Ok(0) | Err(_)) && !buffer.is_empty() {
            self.session.explain();
        }
        read
    }
}

struct Input(ChildStdin);

impl Write for Input {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;
    use kogge_testkit::{programs, skip};

    use super::super::wire::Wire;
    use super::super::{Origin, Source};
    use super::*;
    use crate::write::{Author, init_with};

    /// Runs the remote command on this machine, as sshd would.
    const RUN_LOCALLY: &str = "for it; do last=$it; done; exec sh -c \"$last\"";

    /// A repository, and a script that replaces ssh.
    struct FakeSsh {
        place: TempDir,
        wire: Wire,
        store: gix::Repository,
        commit: String,
    }

    /// Credentials that pass the checks before ssh starts.
    fn key() -> Credentials {
        let known_hosts = Some("example.com ssh-ed25519 AAAA".to_owned());
        Credentials {
            identity: Some("-----KEY-----".to_owned()),
            known_hosts,
            ..Credentials::default()
        }
    }

    fn fake(script: &str, credentials: Credentials) -> FakeSsh {
        let place = tempfile::tempdir().unwrap();
        let origin = place.path().join("or'igin");
        let author = Author { name: "a".to_owned(), email: "b".to_owned() };
        let time = Timestamp::from_second(1).unwrap();
        let commit = init_with(&origin, &[("a.yaml", "a: 1\n")], "x", &author, time).unwrap();
        let program = place.path().join("ssh");
        // Another process writes the script. A fork of another test could otherwise inherit the
        // open file, and the script could not start.
        let write = "printf '#!/bin/sh\\n%s\\n' \"$1\" > \"$0\" && chmod 755 \"$0\"";
        let written = Command::new("sh").args(["-c", write]).arg(&program).arg(script).status();
        assert!(written.unwrap().success());
        let remote = Remote {
            credentials,
            timeout: Duration::from_secs(1),
            ..Remote::new(format!("ssh://example.com{}", origin.display()))
        };
        let url = remote.parsed().unwrap();
        let connector = Connector { program, ..Connector::new(url.clone(), &remote).unwrap() };
        let wire = Wire::new(&remote, url, Box::new(connector));
        let store = gix::init_bare(place.path().join("store")).unwrap();
        FakeSsh { place, wire, store, commit }
    }

    fn has_git() -> bool {
        programs::has_one_of(&["git"])
    }

    #[test]
    fn references_and_objects_are_fetched_through_ssh() {
        if !has_git() {
            return;
        }
        let fake = fake(RUN_LOCALLY, key());
        let listed = fake.wire.references(&fake.store, "refs/heads/").unwrap();
        assert_eq!(listed.len(), 1);
        assert_eq!(
            (listed[0].name.as_str(), listed[0].commit.to_string()),
            ("refs/heads/main", fake.commit)
        );
        fake.wire.fetch_objects(&fake.store, &Source::Reference("refs/heads/main")).unwrap();
        assert!(fake.store.find_commit(listed[0].commit).is_ok());
    }

    #[test]
    fn keys_are_private_and_removed_afterwards_and_hosts_are_verified() {
        if !has_git() {
            return;
        }
        let credentials = Credentials {
            identity: Some("-----KEY-----\r\nx".to_owned()),
            known_hosts: Some("example.com ssh-ed25519 AAAA".to_owned()),
            ..Credentials::default()
        };
        let script = format!(
            "for it; do case $it in IdentityFile=*) key=$(echo $it | cut -d'\"' -f2);; esac; done
             (echo \"$@\"; ls -l \"$key\"; cat \"$key\"; echo \"$key\") > \"$(dirname $0)/seen\"
             {RUN_LOCALLY}"
        );
        let fake = fake(&script, credentials);
        fake.wire.references(&fake.store, "refs/heads/").unwrap();
        let seen = fs::read_to_string(fake.place.path().join("seen")).unwrap();
        for expected in
            ["StrictHostKeyChecking=yes", "BatchMode=yes", "IdentitiesOnly=yes", "git@example.com"]
        {
            assert!(seen.contains(expected), "{expected} in {seen}");
        }
        assert!(seen.contains("-rw-------") && seen.contains("-----KEY-----\nx\n"), "{seen}");
        let key = seen.lines().last().unwrap();
        assert!(key.ends_with("identity") && !Path::new(key).exists(), "{key}");
    }

    #[test]
    fn refused_silent_and_missing_remotes_have_different_errors() {
        let refused = fake("echo 'git@h: Permission denied (publickey).' >&2; exit 255", key());
        let error = refused.wire.references(&refused.store, "refs/heads/").unwrap_err();
        assert!(matches!(error, FetchError::AuthRefused { .. }), "{error:?}");
        let silent = fake("exec sleep 600", key());
        let error = silent.wire.references(&silent.store, "refs/heads/").unwrap_err();
        assert!(
            matches!(&error, FetchError::Unreachable { reason, .. } if reason.contains("nothing for 1 s")),
            "{error:?}"
        );
        let gone = fake(RUN_LOCALLY, key());
        fs::remove_dir_all(gone.place.path().join("or'igin")).unwrap();
        if has_git() {
            let error = gone.wire.references(&gone.store, "refs/heads/").unwrap_err();
            assert!(matches!(error, FetchError::RemoteGone { .. }), "{error:?}");
        }
    }

    #[test]
    fn errors_of_ssh_are_classified() {
        let kind = |errors| match cause("u", errors) {
            FetchError::HostKey { .. } => "host key",
            FetchError::AuthRefused { .. } => "refused",
            FetchError::RemoteGone { .. } => "gone",
            FetchError::Unreachable { .. } => "unreachable",
            other => panic!("{other}"),
        };
        let table = [
            (
                "No ED25519 host key is known for h and you have requested strict checking.\nHost key verification failed.",
                "host key",
            ),
            ("git@h: Permission denied (publickey).", "refused"),
            (
                "Load key \"/tmp/x\": error in libcrypto\ngit@h: Permission denied (publickey).",
                "refused",
            ),
            ("ssh: Could not resolve hostname h: Name or service not known", "unreachable"),
            ("ssh: connect to host h port 22: Connection refused", "unreachable"),
            ("fatal: '/x' does not appear to be a git repository", "gone"),
            ("remote: ERROR: Repository not found.", "gone"),
            ("sh: git-upload-pack: not found", "unreachable"),
            ("", "unreachable"),
        ];
        for (errors, expected) in table {
            assert_eq!(kind(errors), expected, "{errors}");
        }
    }

    #[test]
    fn ssh_of_a_tenant_ignores_the_identity_and_configuration_of_the_machine() {
        let command = |access: Access| {
            let remote =
                Remote { credentials: key(), access, ..Remote::new("ssh://example.com/x") };
            let connector = Connector::new(remote.parsed().unwrap(), &remote).unwrap();
            let command = connector.command(tempfile::tempdir().unwrap().path(), None).unwrap();
            command.get_args().map(|it| it.to_string_lossy().into_owned()).collect::<Vec<_>>()
        };
        let arguments = command(Access::Network);
        assert_eq!(arguments[..2], ["-F", "none"]);
        for option in ["IdentitiesOnly=yes", "IdentityAgent=none", "StrictHostKeyChecking=yes"] {
            assert!(arguments.iter().any(|it| it == option), "{option} in {arguments:?}");
        }
        assert!(!command(Access::Machine).contains(&"-F".to_owned()), "the owner's jump hosts");
    }

    #[test]
    fn ssh_of_the_owner_uses_the_keys_and_configuration_of_the_machine() {
        if !has_git() {
            return;
        }
        let known_hosts = key().known_hosts;
        for credentials in
            [Credentials::default(), Credentials { known_hosts, ..Credentials::default() }]
        {
            let has_hosts = credentials.known_hosts.is_some();
            let script = format!("echo \"$@\" > \"$(dirname $0)/seen\"\n{RUN_LOCALLY}");
            let fake = fake(&script, credentials);
            assert_eq!(fake.wire.references(&fake.store, "refs/heads/").unwrap().len(), 1);
            let seen = fs::read_to_string(fake.place.path().join("seen")).unwrap();
            for option in ["-F", "IdentityFile", "IdentitiesOnly", "IdentityAgent", "git@"] {
                assert!(!seen.contains(option), "{option} in {seen}");
            }
            assert_eq!(seen.contains("UserKnownHostsFile"), has_hosts, "{seen}");
        }
    }

    #[test]
    fn a_tenant_needs_a_key_and_known_hosts() {
        let known_hosts = key().known_hosts;
        let lacking = [
            Credentials::default(),
            Credentials { known_hosts, ..Credentials::default() },
            Credentials { known_hosts: None, ..key() },
        ];
        for credentials in lacking {
            let url = "ssh://example.com/x";
            let remote = Remote { credentials, access: Access::Network, ..Remote::new(url) };
            let refused = Connector::new(remote.parsed().unwrap(), &remote).map(drop).unwrap_err();
            assert!(refused.to_string().contains("identity and known_hosts"), "{refused}");
        }
    }

    #[test]
    fn a_key_with_a_passphrase_needs_a_password() {
        let refusal = |identity: Option<String>| {
            let remote = Remote {
                credentials: Credentials { identity, ..key() },
                ..Remote::new("ssh://example.com/x")
            };
            let connector = Connector::new(remote.parsed().unwrap(), &remote);
            connector.err().map(|it| it.to_string()).unwrap_or_default()
        };
        let place = tempfile::tempdir().unwrap();
        let made = |name: &str, passphrase: &str, format: &[&str]| {
            let file = place.path().join(name);
            let arguments = ["-q", "-t", "rsa", "-b", "2048", "-N", passphrase, "-f"];
            let status =
                Command::new("ssh-keygen").args(format).args(arguments).arg(&file).status();
            status.is_ok_and(|it| it.success()).then(|| fs::read_to_string(file).unwrap())
        };
        let Some(open) = skip::unless(made("open", "", &[]), "ssh-keygen is not installed") else {
            return;
        };
        assert_eq!(refusal(Some(open)), "");
        for (name, format) in [("openssh", [].as_slice()), ("pem", ["-m", "PEM"].as_slice())] {
            let refused = refusal(Some(made(name, "secret", format).unwrap()));
            assert!(refused.contains("passphrase"), "{name}: {refused:?}");
        }
    }

    /// Returns the errors of an ssh that prints the public key of its identity there.
    fn loaded(identity: &str, password: Option<&str>) -> String {
        let script =
            "for it; do case $it in IdentityFile=*) key=$(echo $it | cut -d'\"' -f2);; esac; done
                      ssh-keygen -y -f \"$key\" >&2; exit 255";
        let identity = Some(identity.to_owned());
        let password = password.map(str::to_owned);
        let fake = fake(script, Credentials { password, identity, ..key() });
        fake.wire.references(&fake.store, "refs/heads/").unwrap_err().to_string()
    }

    #[test]
    fn keys_of_flux_load_and_errors_name_no_temporary_file() {
        let place = tempfile::tempdir().unwrap();
        let file = place.path().join("key");
        let arguments = ["-q", "-t", "ed25519", "-a", "1", "-N", "a secret ", "-f"];
        if !programs::has_one_of(&["ssh-keygen"]) {
            return;
        }
        Command::new("ssh-keygen").args(arguments).arg(&file).status().unwrap();
        let found = loaded(&fs::read_to_string(file).unwrap(), Some("a secret "));
        assert!(found.contains("ssh-ed25519 AAAA"), "{found}");
        // The example of RFC 8410, section 10.3.
        let body = "MC4CAQAwBQYDK2VwBCIEINTuctv5E1hK1bbY8fdp+K06/nwoy/HU++CXqI9EdVhC";
        let label = "PRIVATE KEY-----";
        let found = loaded(&format!("-----BEGIN {label}\n{body}\n-----END {label}"), None);
        assert!(found.contains("AAAAIBm/RAlphM3+hUG6wWfcO5bIUIaqMLa2ywxcOK1wMWbh"), "{found}");
        let found = loaded("no key", None);
        assert!(found.contains(r#"Load key "identity""#), "{found}");
    }

    #[test]
    fn known_host_may_lack_its_port() {
        let key =
            "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIBm/RAlphM3+hUG6wWfcO5bIUIaqMLa2ywxcOK1wMWbh";
        let place = tempfile::tempdir().unwrap();
        let remote = Remote::new("ssh://h:2222/x");
        let connector = Connector::new(remote.parsed().unwrap(), &remote).unwrap();
        if !programs::has_one_of(&["ssh-keygen"]) {
            return;
        }
        for (names, alias) in [("h", "h"), ("h,[h]:2222", "[h]:2222"), ("other", "[h]:2222")] {
            fs::write(place.path().join("known_hosts"), format!("{names} {key}\n")).unwrap();
            assert_eq!(connector.host_alias(place.path()), alias);
        }
    }

    #[test]
    fn hosts_and_users_that_look_like_options_are_refused() {
        for url in ["ssh://-oProxyCommand=x/y", "ssh://-u@h/y"] {
            let remote = Remote::new(url);
            let refused = remote.parsed().and_then(|url| Connector::new(url, &remote).map(drop));
            assert!(matches!(refused, Err(FetchError::BadUrl { .. })), "{url}: {refused:?}");
        }
    }
}
