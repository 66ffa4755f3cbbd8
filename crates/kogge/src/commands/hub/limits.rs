//! The flags that limit requests to the hub's API. Their names are those of kube-apiserver.

use std::time::Duration;

use kogge_apiserver::serve::Limits;
use kogge_model::duration::parse_flag;

#[derive(Clone, Copy, Debug, clap::Args)]
#[command(next_help_heading = "Request limits")]
pub struct LimitArgs {
    /// Number of read requests served at the same time; 0 for no limit. Watches do not count
    #[arg(long, value_name = "NUMBER", default_value_t = Limits::default().max_requests_inflight)]
    max_requests_inflight: usize,
    /// Number of write requests served at the same time; 0 for no limit
    #[arg(long, value_name = "NUMBER",
        default_value_t = Limits::default().max_mutating_requests_inflight)]
    max_mutating_requests_inflight: usize,
    /// Time limit of a request, including the upload of its body. Watches are not limited
    #[arg(long, value_name = "TIME", default_value = "60s", value_parser = parse_flag)]
    request_timeout: Duration,
    /// Number of requests at the same time on one HTTP/2 connection; 0 for no limit
    #[arg(long, value_name = "NUMBER",
        default_value_t = Limits::default().http2_max_streams_per_connection)]
    http2_max_streams_per_connection: u32,
}

impl LimitArgs {
    pub fn limits(&self) -> Limits {
        Limits {
            max_requests_inflight: self.max_requests_inflight,
            max_mutating_requests_inflight: self.max_mutating_requests_inflight,
            request_timeout: self.request_timeout,
            http2_max_streams_per_connection: self.http2_max_streams_per_connection,
            ..Limits::default()
        }
    }
}
