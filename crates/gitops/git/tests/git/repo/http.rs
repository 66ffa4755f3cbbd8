//! The Git server of the tests.

pub use kogge_testkit::git::Server;

/// Lets tenants reach a server.
pub fn open(server: Server) -> Server {
    kogge_fetch::Gate::change(|it| it.open.push(server.address()));
    server
}
