//! Blocks of IP addresses.

use std::{fmt, net::IpAddr};

use kogge_model::Error;
use serde_json::Value;

/// An `ipBlock`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Block {
    cidr: Cidr,
    except: Vec<Cidr>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Cidr {
    address: IpAddr,
    prefix: u32,
}

impl Block {
    pub fn read(value: &Value) -> Result<Self, Error> {
        let except = value["except"].as_array().into_iter().flatten();
        Ok(Self {
            cidr: Cidr::read(&value["cidr"], "cidr")?,
            except: except.map(|it| Cidr::read(it, "except")).collect::<Result<_, _>>()?,
        })
    }

    pub fn contains(&self, address: IpAddr) -> bool {
        self.cidr.contains(address) && !self.except.iter().any(|it| it.contains(address))
    }
}

impl Cidr {
    fn read(value: &Value, field: &str) -> Result<Self, Error> {
        let read = || {
            let (address, prefix) = value.as_str()?.split_once('/')?;
            let cidr = Self { address: address.parse().ok()?, prefix: prefix.parse().ok()? };
            let (_, width) = bits(cidr.address);
            (cidr.prefix <= width).then_some(cidr)
        };
        read().ok_or_else(|| Error::new(field, format!("{value} is not a CIDR")))
    }

    fn contains(self, address: IpAddr) -> bool {
        let (own, width) = bits(self.address);
        let (other, other_width) = bits(address);
        width == other_width && (own ^ other).checked_shr(width - self.prefix).unwrap_or(0) == 0
    }
}

/// The address as a number, and its width in bits.
fn bits(address: IpAddr) -> (u128, u32) {
    match address {
        IpAddr::V4(it) => (it.to_bits().into(), 32),
        IpAddr::V6(it) => (it.to_bits(), 128),
    }
}

impl fmt::Display for Block {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.cidr.address, self.cidr.prefix)?;
        for (at, it) in self.except.iter().enumerate() {
            write!(f, "{}{}/{}", if at == 0 { " except " } else { "," }, it.address, it.prefix)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(cidr: &str, address: &str, contained: bool) {
        let block = Block::read(&json!({"cidr": cidr})).unwrap();
        assert_eq!(block.contains(address.parse().unwrap()), contained);
    }

    #[test]
    fn block_contains_only_addresses_of_its_family_and_prefix() {
        check("0.0.0.0/0", "203.0.113.7", true);
        check("0.0.0.0/0", "::1", false);
        check("::/0", "2001:db8::1", true);
        check("::/0", "10.0.0.1", false);
        check("10.0.0.9/30", "10.0.0.11", true);
        check("10.0.0.9/30", "10.0.0.12", false);
        check("2001:db8::1/128", "2001:db8::2", false);
    }

    #[test]
    fn prefix_beyond_the_address_is_refused() {
        let error = Block::read(&json!({"cidr": "10.0.0.0/33"})).unwrap_err();
        assert_eq!(error.to_string(), r#"cidr: "10.0.0.0/33" is not a CIDR"#);
    }
}
