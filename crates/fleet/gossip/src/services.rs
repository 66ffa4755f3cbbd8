//! The services record: the services that a cluster exports.

use crate::codec::{Malformed, Read, Reader, put_bytes, put_number};
use crate::record::MAX_BODY;

/// The longest `namespace/name`.
pub const MAX_SERVICE: usize = 127;

/// Exported services: their number, and as many names as fit in a record.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Services {
    /// The number of exported services.
    pub total: u64,
    /// Sorted names as `namespace/name`. If not all fit, the first ones.
    pub names: Vec<String>,
}

impl Services {
    /// Sorts the names and removes duplicates.
    pub fn new(names: impl IntoIterator<Item = String>) -> Self {
        let mut names: Vec<String> = names.into_iter().collect();
        names.sort_unstable();
        names.dedup();
        Self { total: names.len() as u64, names }
    }

    /// Encodes the body of a record: the total, then for each name the number of bytes that it
    /// shares with the previous one, and the rest.
    pub fn body(&self) -> Vec<u8> {
        let mut out = Vec::new();
        put_number(&mut out, self.total);
        let mut before = "";
        for name in self.names.iter().filter(|it| it.len() <= MAX_SERVICE) {
            let shared = name.bytes().zip(before.bytes()).take_while(|(a, b)| a == b).count();
            let fits = out.len();
            put_number(&mut out, shared as u64);
            put_bytes(&mut out, &name.as_bytes()[shared..]);
            if out.len() > MAX_BODY {
                out.truncate(fits);
                break;
            }
            before = name;
        }
        out
    }

    /// Decodes [`Services::body`].
    pub fn read(body: &[u8]) -> Read<Self> {
        let mut reader = Reader::new(body);
        let total = reader.number()?;
        let mut names: Vec<String> = Vec::new();
        while !reader.rest().is_empty() {
            let before = names.last().map_or("", String::as_str);
            let shared = before.as_bytes().get(..reader.count(MAX_SERVICE)?);
            let name = [shared.ok_or(Malformed::Limit)?, reader.bytes(MAX_SERVICE)?].concat();
            let name = String::from_utf8(name).map_err(|_| Malformed::Unknown)?;
            if name.len() > MAX_SERVICE || name.as_str() <= before {
                return Err(Malformed::Limit);
            }
            names.push(name);
        }
        if total < names.len() as u64 {
            return Err(Malformed::Limit);
        }
        Ok(Self { total, names })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn service_names_round_trip_and_excess_names_are_counted() {
        let some = Services::new(["shop/web", "pay/api", "shop/web"].map(str::to_owned));
        assert_eq!(some.names, ["pay/api", "shop/web"]);
        assert_eq!(Services::read(&some.body()), Ok(some));
        let many = Services::new((0..500).map(|it| format!("shop/service-{it:03}")));
        let read = Services::read(&many.body()).unwrap();
        assert_eq!(read.total, 500);
        assert!(read.names.len() > 100 && many.names.starts_with(&read.names), "{read:?}");
    }

    proptest! {
        #[test]
        fn accepted_services_are_sorted_and_round_trip(
            bytes in prop::collection::vec(prop_oneof![0_u8..6, any::<u8>()], 0..60)
        ) {
            if let Ok(read) = Services::read(&bytes) {
                prop_assert!(read.names.is_sorted() && read.names.len() as u64 <= read.total);
                prop_assert_eq!(Services::read(&read.body()), Ok(read));
            }
        }
    }
}
