//! Sets of ports, over all protocols.

use std::{fmt, str::FromStr};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Protocol {
    Tcp,
    Udp,
    Sctp,
}

impl Protocol {
    pub const ALL: [Self; 3] = [Self::Tcp, Self::Udp, Self::Sctp];
}

impl FromStr for Protocol {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let found = Self::ALL.into_iter().find(|it| it.to_string().eq_ignore_ascii_case(text));
        found.ok_or_else(|| format!("{text:?} is not TCP, UDP or SCTP"))
    }
}

impl fmt::Display for Protocol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Tcp => "TCP",
            Self::Udp => "UDP",
            Self::Sctp => "SCTP",
        })
    }
}

/// A protocol with its first and last port.
type Range = (Protocol, u16, u16);

/// The ranges are sorted, and neither overlap nor touch. So equal sets compare as equal.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Ports(Vec<Range>);

impl Ports {
    pub fn all() -> Self {
        Self(Protocol::ALL.map(|it| (it, 1, u16::MAX)).into())
    }

    pub fn range(protocol: Protocol, first: u16, last: u16) -> Self {
        Self::from_ranges(vec![(protocol, first, last)])
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    #[must_use]
    pub fn intersection(&self, other: &Self) -> Self {
        let pairs = self.0.iter().flat_map(|a| other.0.iter().map(move |b| (a, b)));
        let common = pairs.filter(|((own, ..), (other, ..))| own == other).map(
            |(&(protocol, first, last), &(_, from, to))| (protocol, first.max(from), last.min(to)),
        );
        Self::from_ranges(common.collect())
    }

    #[must_use]
    pub fn without(&self, other: &Self) -> Self {
        other.0.iter().fold(self.clone(), |rest, &(protocol, first, last)| {
            let mut outside = Self::all().0;
            outside.retain(|(other, ..)| *other != protocol);
            outside.push((protocol, 1, first.saturating_sub(1)));
            outside.extend(last.checked_add(1).map(|next| (protocol, next, u16::MAX)));
            rest.intersection(&Self::from_ranges(outside))
        })
    }

    fn from_ranges(mut ranges: Vec<Range>) -> Self {
        ranges.retain(|(_, first, last)| first <= last);
        ranges.sort_unstable();
        ranges.dedup_by(|(protocol, first, last), (kept_protocol, _, kept_last)| {
            let touches = protocol == kept_protocol && *first <= kept_last.saturating_add(1);
            if touches {
                *kept_last = u16::max(*kept_last, *last);
            }
            touches
        });
        Self(ranges)
    }
}

/// The union.
impl FromIterator<Self> for Ports {
    fn from_iter<T: IntoIterator<Item = Self>>(sets: T) -> Self {
        Self::from_ranges(sets.into_iter().flat_map(|it| it.0).collect())
    }
}

impl fmt::Display for Ports {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if *self == Self::all() {
            return f.write_str("all");
        }
        let ranges = self.0.iter().map(|&(protocol, first, last)| match (first, last) {
            (1, u16::MAX) => format!("all/{protocol}"),
            _ if first == last => format!("{first}/{protocol}"),
            _ => format!("{first}-{last}/{protocol}"),
        });
        f.write_str(&ranges.collect::<Vec<_>>().join(","))
    }
}

/// A port as a policy or a user names it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Port {
    Range(Protocol, u16, u16),
    /// A name of a container port of the destination.
    Named(Protocol, String),
}

/// Reads `5432`, `53/udp` or `http`. The default protocol is TCP.
impl FromStr for Port {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (port, protocol) = text.split_once('/').unwrap_or((text, "TCP"));
        let protocol = protocol.parse()?;
        let is_name = port.contains(|it: char| it.is_ascii_lowercase())
            && port.chars().all(|it| it.is_ascii_lowercase() || it.is_ascii_digit() || it == '-');
        match port.parse() {
            Ok(number @ 1..) => Ok(Self::Range(protocol, number, number)),
            _ if is_name => Ok(Self::Named(protocol, port.into())),
            _ => Err(format!("{port:?} is neither a number from 1 to 65535 nor a port's name")),
        }
    }
}

impl fmt::Display for Port {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Range(protocol, first, last) => Ports::range(*protocol, *first, *last).fmt(f),
            Self::Named(protocol, name) => write!(f, "{name}/{protocol}"),
        }
    }
}
