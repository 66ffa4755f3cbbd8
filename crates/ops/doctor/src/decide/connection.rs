//! The rules for the connection to an API server, and for the answers that every such server gives.

use jiff::Timestamp;

use super::{given, time};
use crate::{
    observe::{
        Fact,
        connection::{Certificate, Connection, Credential, Progress, Trust},
        hub::{Login, Server},
    },
    report::{Check, Outcome, failed, ok, skipped, warning},
};

pub const NEW_AUTHORITY: &str = "replace it with: kogge identity ca rotate. After a rotation, copy \
                                 the new CA: docs/operations/credentials.md";

/// The two ends of a connection. The fixes depend on them.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Side {
    /// From a user to the hub.
    User,
    /// From an agent to the hub.
    Agent,
    /// From an agent to its cluster.
    Cluster,
}

impl Side {
    fn server(self) -> &'static str {
        if self == Self::Cluster { "the cluster" } else { "the hub" }
    }

    fn address(self) -> &'static str {
        if self == Self::Agent { "the agent's --hub" } else { "the kubeconfig's server" }
    }

    /// The fix for credentials that no longer work.
    fn new_credentials(self) -> &'static str {
        match self {
            Self::User => {
                "get a new kubeconfig. The hub writes a new one for its admin at each start"
            }
            Self::Agent => time::NEW_TOKEN,
            Self::Cluster => "give the agent a new kubeconfig of its cluster",
        }
    }
}

pub fn checks(connection: &Fact<Connection>, side: Side, now: Timestamp) -> Vec<Check> {
    let connection = match connection {
        Ok(connection) => connection,
        Err(error) if side == Side::Agent => {
            return vec![("address", failed(error, time::NEW_TOKEN))];
        }
        Err(error) => {
            let fix = "correct the file, or select another with --kubeconfig and --context";
            return vec![("kubeconfig", failed(error, fix))];
        }
    };
    let [dns, tcp, tls] = steps(connection, side, now);
    let authority = connection.authority.as_ref().map_or_else(
        || skipped("the kubeconfig names no CA"),
        |authority| {
            let fix = if side == Side::Cluster { side.new_credentials() } else { NEW_AUTHORITY };
            time::expiry("the CA", authority.validity, now, fix)
        },
    );
    vec![
        ("proxy", proxy(connection)),
        ("dns", dns),
        ("tcp", tcp),
        ("tls", tls),
        ("ca", authority),
        ("credentials", credential(connection.credential, side, now)),
    ]
}

fn proxy(connection: &Connection) -> Outcome {
    match (&connection.progress, &connection.proxy) {
        (Progress::NoTunnel(error), _) => failed(
            error,
            format!(
                "correct the proxy's URL, or let the proxy allow CONNECT to {}. To connect \
                 directly, add the host to NO_PROXY, or remove proxy-url",
                connection.address
            ),
        ),
        (_, Some(it)) => ok(format!("the connection uses {} from {}", it.address(), it.setting())),
        (_, None) => ok("the connection uses no proxy"),
    }
}

/// Returns the outcomes of DNS, TCP and TLS.
fn steps(connection: &Connection, side: Side, now: Timestamp) -> [Outcome; 3] {
    let address = &connection.address;
    let server = side.server();
    let setting = side.address();
    let dns = match connection.proxy {
        Some(_) => skipped("the proxy resolves the name"),
        None => ok(format!("{address} resolves")),
    };
    let tcp = ok(format!("{address} accepts connections"));
    let after = |step: &str| skipped(format!("{step} failed"));
    match &connection.progress {
        Progress::NoTunnel(_) => ["the proxy"; 3].map(after),
        Progress::NoDns(error) => {
            let fix = format!("correct {setting}, or add the name to DNS");
            [
                failed(format!("{address} does not resolve: {error}"), fix),
                after("DNS"),
                after("DNS"),
            ]
        }
        Progress::Refused => {
            let mut fix = format!("start {server}, or correct the port of {setting}");
            if side != Side::Cluster {
                fix += ". For other machines the hub needs --bind-address";
            }
            [dns, failed(format!("{address} refuses connections"), fix), after("TCP")]
        }
        Progress::NoTcp(error) => {
            let fix = format!("check the route to {server}, and open its port in the firewalls");
            [dns, failed(format!("could not connect to {address}: {error}"), fix), after("TCP")]
        }
        Progress::NoTls(error) => {
            let fix = format!(
                "a load balancer may have no ready server behind it, or another program may have this port. Check both, and {setting}"
            );
            [dns, tcp, failed(format!("the TLS handshake failed: {error}"), fix)]
        }
        Progress::Plain => [
            dns,
            tcp,
            warning("the connection is not encrypted", format!("use https in {setting}")),
        ],
        Progress::Tls(certificate, trust) => {
            [dns, tcp, tls(&connection.name, certificate, trust, side, now)]
        }
    }
}

fn tls(
    name: &str,
    certificate: &Certificate,
    trust: &Trust,
    side: Side,
    now: Timestamp,
) -> Outcome {
    let issuer = &certificate.issuer;
    let setting = side.address();
    let renew = if is_hubs(certificate) && side != Side::Cluster {
        "restart the hub, which then issues a new certificate"
    } else {
        "renew the server's certificate"
    };
    let expiry = time::expiry("the server's certificate", certificate.validity, now, renew);
    match trust {
        Trust::Verified => expiry,
        Trust::NotVerified => warning(
            "the kubeconfig turns off the verification of the server",
            "replace insecure-skip-tls-verify with the server's certificate-authority",
        ),
        Trust::OutsideValidity if expiry.fix.is_some() => {
            failed(expiry.message, expiry.fix.unwrap_or_default())
        }
        Trust::OutsideValidity => failed("the certificate or its issuer is not valid now", renew),
        Trust::WrongName => {
            let mut fix = format!("use one of these names in {setting}");
            if side != Side::Cluster {
                fix += &format!(", or restart the hub with --name {name}");
            }
            let names = certificate.names.join(", ");
            failed(format!("the certificate is not for {name}, but for {names}"), fix)
        }
        Trust::UnknownIssuer if side == Side::Cluster => {
            failed(format!("the issuer {issuer:?} is not trusted"), side.new_credentials())
        }
        Trust::UnknownIssuer if is_hubs(certificate) => failed(
            "the server has the CA of another hub",
            format!("correct {setting}. If the hub lost its disk, start it with --identity FILE"),
        ),
        Trust::UnknownIssuer => failed(
            format!("the issuer {issuer:?} is not trusted. A proxy may end TLS before the hub"),
            format!("let the proxy or ingress pass TLS through, or correct {setting}"),
        ),
        Trust::Other(error) => failed(format!("the certificate is refused: {error}"), renew),
    }
}

fn is_hubs(certificate: &Certificate) -> bool {
    certificate.issuer.starts_with("kogge ")
}

fn credential(credential: Credential, side: Side, now: Timestamp) -> Outcome {
    let fix = side.new_credentials();
    match credential {
        Credential::Certificate(it) if side == Side::Agent => time::agent_certificate(it, now),
        Credential::Certificate(it) => time::expiry("the client certificate", it, now, fix),
        Credential::Token(it) => time::expiry("the token", it, now, "get a new token"),
        Credential::Other => skipped("the kubeconfig has no certificate and no token that expires"),
    }
}

/// Judges the login, the readiness and the clock of a server.
pub fn server(server: &Fact<&Server>, connection: Option<&Connection>, side: Side) -> Vec<Check> {
    let name = side.server();
    let readiness = |fault: &Option<String>| match fault {
        None => ok(format!("{name} is ready")),
        Some(fault) => failed(format!("{name} is not ready: {fault}"), "read the server's log"),
    };
    let clock = |it: &i64| time::clock(*it, name, "this machine");
    vec![
        ("login", given(server, |it| login(&it.login, connection, side))),
        ("ready", given(server, |it| given(&it.readiness, readiness))),
        ("clock", given(server, |it| given(&it.clock_offset, clock))),
    ]
}

fn login(login: &Login, connection: Option<&Connection>, side: Side) -> Outcome {
    let error = match login {
        Login::As { name, groups } => return ok(format!("{name}, in {}", groups.join(", "))),
        Login::Unknown(error) => {
            let fix = format!("check that {} leads to {}", side.address(), side.server());
            return failed(format!("the server does not identify the user: {error}"), fix);
        }
        Login::Refused(error) => error,
    };
    if side != Side::Cluster
        && let Some(Connection { progress, credential: Credential::Certificate(_), .. }) =
            connection
        && let Progress::Tls(certificate, _) = progress
        && !is_hubs(certificate)
    {
        let issuer = &certificate.issuer;
        return failed(
            format!("the client certificate is refused, and the server's is from {issuer:?}"),
            "a proxy that ends TLS drops client certificates. Let it pass TLS through, or use a token",
        );
    }
    failed(format!("{} refuses the credentials: {error}", side.server()), side.new_credentials())
}
