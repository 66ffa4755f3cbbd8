//! Confines a program to one directory and the files that every program needs. Linux only.
//!
//! Landlock and seccomp restrict a thread and all processes that it starts. A separate thread
//! therefore restricts itself, starts the program and ends. A hub that runs as root starts the
//! program as an unprivileged user. If the machine does not allow one of these, the hub logs a
//! warning and goes on without it.

use std::io;
use std::path::Path;
use std::process::{Child, Command, ExitCode};

#[cfg(target_os = "linux")]
use super::filter::{self, Calls};

/// The parts of the machine that a program may use.
#[cfg_attr(not(target_os = "linux"), allow(dead_code, reason = "only Linux can confine"))]
pub(super) struct Confinement<'a> {
    /// The only directory that it may write to.
    pub place: &'a Path,
    /// Whether the program may open connections.
    pub network: bool,
    /// A TCP port that it may connect to even without `network`.
    pub port: Option<u16>,
    /// Whether the program may read the SSH keys and the SSH configuration of the hub's user.
    pub keys: bool,
}

/// Must be called first in `main` of a program that renders. Such a program may start itself to
/// test which system calls a seccomp filter allows. In that process this returns the exit code,
/// which `main` must return.
#[must_use]
pub fn try_system_calls() -> Option<ExitCode> {
    #[cfg(target_os = "linux")]
    return filter::run_requested_test();
    #[cfg(not(target_os = "linux"))]
    None
}

/// Added to errors that the confinement may have caused.
pub(super) const CONFINED: &str = ". The hub confines it to programs of the system and of its own directory. If it \
                                   needs others, install kustomize in /usr/local/bin";

/// A program that was started.
pub(super) struct Started {
    pub child: Child,
    /// Whether the program can read only a part of the machine's files.
    pub is_confined: bool,
}

/// Starts `command`, which executes `program`.
#[cfg(target_os = "linux")]
pub(super) fn spawn(
    mut command: Command,
    program: &Path,
    confinement: &Confinement<'_>,
) -> io::Result<Started> {
    command.current_dir(confinement.place);
    if linux::is_launcher(program) {
        linux::warn("it only starts another program, as snaps do");
        return Ok(Started { child: command.spawn()?, is_confined: false });
    }
    if !confinement.keys {
        linux::drop_root(&mut command, program, confinement.place)?;
    }
    let has_landlock = filter::allows(Calls::Landlock)?;
    if !has_landlock {
        linux::warn(
            "a seccomp filter forbids Landlock; SystemCallFilter= of systemd needs @sandbox",
        );
    }
    let is_offline = !confinement.network && confinement.port.is_none();
    let has_seccomp = is_offline && filter::allows(Calls::Seccomp)?;
    let start = || {
        let is_confined = has_landlock && linux::restrict(program, confinement);
        if is_offline && !(has_seccomp && linux::forbid_sockets().is_ok()) {
            linux::warn_of_sockets();
        }
        let explain = |error: io::Error| {
            let cause = if is_confined { CONFINED } else { "" };
            io::Error::new(error.kind(), format!("{error}{cause}"))
        };
        Ok(Started { child: command.spawn().map_err(explain)?, is_confined })
    };
    let started = std::thread::scope(|scope| scope.spawn(start).join());
    started.unwrap_or_else(|_| Err(io::Error::other("the thread that starts it panicked")))
}

#[cfg(not(target_os = "linux"))]
pub(super) fn spawn(
    mut command: Command,
    _: &Path,
    confinement: &Confinement<'_>,
) -> io::Result<Started> {
    Ok(Started { child: command.current_dir(confinement.place).spawn()?, is_confined: false })
}

/// Makes these system calls without an effect on the machine. A seccomp filter may end this process
/// or its child.
#[cfg(target_os = "linux")]
pub(super) fn survives(calls: Calls) -> bool {
    match calls {
        Calls::Landlock => {
            let place = Path::new("/");
            linux::restrict(place, &Confinement { place, network: false, port: None, keys: false });
            true
        }
        Calls::User => linux::survives_change_of_user(),
        Calls::Seccomp => linux::forbid_sockets().is_ok(),
    }
}

#[cfg(target_os = "linux")]
mod linux {
    use std::fs;
    use std::os::unix::fs::{PermissionsExt, lchown};
    use std::os::unix::process::CommandExt;
    use std::path::PathBuf;
    use std::sync::Once;

    use landlock::{
        ABI, Access, AccessFs, AccessNet, NetPort, RestrictionStatus, Ruleset, RulesetAttr,
        RulesetCreatedAttr, RulesetError, RulesetStatus, Scope, path_beneath_rules,
    };
    use seccompiler::{
        BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter,
        SeccompRule,
    };

    use super::{Calls, Command, Confinement, Path, filter, io};

    /// The newest Landlock version with which this code was tested. An older kernel enforces only a
    /// part of the rights.
    const RIGHTS: ABI = ABI::V7;
    /// Programs and libraries.
    const PROGRAMS: [&str; 8] =
        ["/usr", "/bin", "/sbin", "/lib", "/lib32", "/lib64", "/nix/store", "/gnu/store"];
    /// Settings of libraries, names of hosts and users, and certificates of authorities. No private
    /// keys.
    const SETTINGS: [&str; 20] = [
        "/etc/ld.so.cache",
        "/etc/ld.so.preload",
        "/etc/nsswitch.conf",
        "/etc/resolv.conf",
        "/etc/hosts",
        "/etc/host.conf",
        "/etc/gai.conf",
        "/etc/services",
        "/etc/passwd",
        "/etc/group",
        "/etc/localtime",
        "/etc/gitconfig",
        "/etc/ssl/certs",
        "/etc/ssl/cert.pem",
        "/etc/ssl/openssl.cnf",
        "/etc/pki/tls/certs",
        "/etc/pki/ca-trust",
        "/etc/ca-certificates",
        "/dev/urandom",
        "/dev/zero",
    ];
    /// Neither systemd nor any distribution assigns this user ID.
    const USER: u32 = 65533;

    /// Restricts this thread and returns whether that succeeded. Rendering continues without the
    /// restriction if the kernel does not support it.
    pub fn restrict(program: &Path, confinement: &Confinement<'_>) -> bool {
        match try_restrict(program, confinement) {
            Ok(RestrictionStatus { ruleset: RulesetStatus::NotEnforced, .. }) => {
                warn("this kernel has no Landlock");
            }
            Ok(_) => return true,
            Err(error) => warn(&error.to_string()),
        }
        false
    }

    /// Leaves this thread only local sockets. Landlock limits connections only from Linux 6.7 on.
    pub fn forbid_sockets() -> Result<(), seccompiler::Error> {
        let local = libc::AF_UNIX.unsigned_abs().into();
        let is_other = SeccompCondition::new(0, SeccompCmpArgLen::Dword, SeccompCmpOp::Ne, local)?;
        #[allow(clippy::useless_conversion, reason = "the number has 32 bits on some processors")]
        let rules = [(libc::SYS_socket.into(), vec![SeccompRule::new(vec![is_other])?])];
        let refusal = SeccompAction::Errno(libc::ENETUNREACH.unsigned_abs());
        let processor = std::env::consts::ARCH.try_into()?;
        let filter = SeccompFilter::new(rules.into(), SeccompAction::Allow, refusal, processor)?;
        seccompiler::apply_filter(&BpfProgram::try_from(filter)?)
    }

    fn try_restrict(
        program: &Path,
        confinement: &Confinement<'_>,
    ) -> Result<RestrictionStatus, RulesetError> {
        let all = AccessFs::from_all(RIGHTS);
        let read = AccessFs::ReadFile | AccessFs::ReadDir;
        let ports = if confinement.network {
            AccessNet::BindTcp.into()
        } else {
            AccessNet::from_all(RIGHTS)
        };
        let home = std::env::home_dir().filter(|_| confinement.keys);
        let keys = home.map(|it| [it.join(".ssh"), "/etc/ssh".into()]);
        let port = confinement.port.map(|it| NetPort::new(it, AccessNet::ConnectTcp));
        Ruleset::default()
            .handle_access(all)?
            .handle_access(ports)?
            .scope(Scope::from_all(RIGHTS))?
            .create()?
            .add_rules(path_beneath_rules(PROGRAMS, read | AccessFs::Execute))?
            .add_rules(path_beneath_rules(programs(program), read | AccessFs::Execute))?
            .add_rules(path_beneath_rules(SETTINGS, read))?
            .add_rules(path_beneath_rules(keys.iter().flatten(), read))?
            .add_rules(path_beneath_rules(["/dev/null"], read | AccessFs::WriteFile))?
            .add_rules(path_beneath_rules([confinement.place], all & !AccessFs::Execute))?
            .add_rules(port.map(Ok::<_, RulesetError>))?
            .restrict_self()
    }

    /// The files that `program` may need to start: itself, the programs in its directory and in
    /// that of its link target, and Homebrew's libraries. Google's kubectl, for example, starts
    /// other versions of kubectl from its own directory.
    ///
    /// Other files in these directories stay closed. Such a directory may be a user's home or
    /// contain the hub's data.
    fn programs(program: &Path) -> Vec<PathBuf> {
        let real = program.canonicalize().unwrap_or_else(|_| program.to_owned());
        let mut found = vec![program.to_owned()];
        // Homebrew's directory of packages. One of them has the dynamic loader for the others.
        found.extend(real.ancestors().find(|it| it.ends_with("Cellar")).map(Path::to_owned));
        let is_allowed = |it: &Path| PROGRAMS.iter().any(|programs| it.starts_with(programs));
        let directories = [program, &real].into_iter().filter_map(|it| it.parent());
        for directory in directories.filter(|it| !is_allowed(it)) {
            let entries = fs::read_dir(directory).into_iter().flatten().flatten();
            found.extend(entries.map(|it| it.path()).filter(|it| is_program(it)));
        }
        found
    }

    fn is_program(path: &Path) -> bool {
        path.metadata().is_ok_and(|it| it.is_file() && it.permissions().mode() & 0o111 != 0)
    }

    /// Makes `command` run as an unprivileged user instead of root. This needs a program and a
    /// directory that this user can reach. Containers may forbid the change.
    pub fn drop_root(command: &mut Command, program: &Path, place: &Path) -> io::Result<()> {
        static WARNED: Once = Once::new();
        let is_reachable = || is_open(program) && place.parent().is_some_and(is_open);
        if !rustix::process::geteuid().is_root() || !is_reachable() {
            return Ok(());
        }
        if !filter::allows(Calls::User)? {
            WARNED.call_once(|| {
                tracing::warn!(
                    "kustomize runs as root, since a seccomp filter forbids changing the user"
                );
            });
        } else if change_owner(place).is_ok() {
            command.uid(USER).gid(USER);
        }
        Ok(())
    }

    /// Makes the system calls of [`drop_root`] without an effect.
    pub fn survives_change_of_user() -> bool {
        let _ = lchown("", Some(USER), Some(USER));
        // The new process changes the user and then reports that a directory is not a program. If a
        // filter ends the process, it reports nothing.
        Command::new("/").uid(USER).gid(USER).status().is_err()
    }

    /// Whether every user can read and execute `path` and pass all directories above it.
    fn is_open(path: &Path) -> bool {
        let Ok(real) = path.canonicalize() else {
            return false;
        };
        let allows = |path: &Path, bits: u32| {
            path.metadata().is_ok_and(|it| it.permissions().mode() & bits == bits)
        };
        allows(&real, 0o005)
            && real.ancestors().chain(path.ancestors()).skip(1).all(|it| allows(it, 0o001))
    }

    fn change_owner(path: &Path) -> io::Result<()> {
        lchown(path, Some(USER), Some(USER))?;
        if path.symlink_metadata()?.is_dir() {
            for entry in fs::read_dir(path)? {
                change_owner(&entry?.path())?;
            }
        }
        Ok(())
    }

    /// Whether a program is a link to a launcher, as with snap and k3s. These need their own
    /// directories, and snap needs root.
    pub fn is_launcher(program: &Path) -> bool {
        let Ok(real) = program.canonicalize() else {
            return false;
        };
        let name = real.file_name().unwrap_or_default().to_string_lossy().into_owned();
        real.file_name() != program.file_name()
            && !["kustomize", "kubectl", "helm"].iter().any(|it| name.contains(it))
    }

    pub fn warn_of_sockets() {
        static WARNED: Once = Once::new();
        WARNED.call_once(|| {
            tracing::warn!(
                "kustomize can open sockets, since the hub cannot add a seccomp filter; \
                 SystemCallFilter= of systemd needs @sandbox"
            );
        });
    }

    /// Reports once that kustomize is not confined.
    pub fn warn(reason: &str) {
        static WARNED: Once = Once::new();
        WARNED.call_once(|| {
            tracing::warn!(
                reason,
                "kustomize is not confined to the files of a repository; only its own load restriction \
                 applies"
            );
        });
    }
}
