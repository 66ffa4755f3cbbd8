//! The addresses of cluster `C` and its node `N`, both from 1 to 9. No two clusters share one.

use std::net::Ipv4Addr;

#[derive(Clone, Copy)]
pub(super) struct Addresses(pub u8);

impl Addresses {
    /// `10.99.0.CN`, on the site's bridge.
    pub fn node(self, node: u8) -> Ipv4Addr {
        Ipv4Addr::new(10, 99, 0, self.0 * 10 + node)
    }

    pub fn api_server(self) -> String {
        format!("https://{}:6443", self.node(1))
    }

    pub fn pods(self) -> String {
        format!("10.{}.0.0/16", self.0)
    }

    pub fn pods_of(self, node: u8) -> String {
        format!("10.{}.{node}.0/24", self.0)
    }

    /// `10.10C.0.HOST`, in a range of 16 bits.
    pub fn service(self, host: u8) -> Ipv4Addr {
        Ipv4Addr::new(10, 100 + self.0, 0, host)
    }

    pub fn dns(self) -> Ipv4Addr {
        self.service(10)
    }

    /// `10.98.C.HOST`. The site routes this range of 8 bits to the first node.
    pub fn load_balancer(self, host: u8) -> Ipv4Addr {
        Ipv4Addr::new(10, 98, self.0, host)
    }
}
