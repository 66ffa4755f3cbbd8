//! The types that only the functions of Kubernetes can read, and their parsers.

use std::{
    any::Any,
    collections::BTreeMap,
    fmt,
    net::IpAddr,
    sync::{Arc, LazyLock},
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use cel::common::{
    types::Type,
    value::{StaticVal, Val},
};
use kogge_model::{Quantity, names};

/// The arguments of a check of rights, by the names of the functions that take them, such as
/// `resource`. The verb has the name `check`, and a ServiceAccount is `NAMESPACE:NAME`.
pub type Question = BTreeMap<String, String>;

/// Returns the reason if a request is allowed.
#[derive(Clone)]
pub struct Authorizer(pub Arc<Answer>);

type Answer = dyn Fn(&Question) -> Option<String> + Send + Sync;

impl fmt::Debug for Authorizer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Authorizer")
    }
}

#[derive(Clone, Debug)]
pub(super) enum Opaque {
    Quantity(Quantity),
    Ip(IpAddr),
    Cidr(IpAddr, u32),
    Url(Url),
    Version(semver::Version),
    Format(String),
    Question(Authorizer, Question),
    Decision(Option<String>),
}

static TYPE: LazyLock<Type> = LazyLock::new(Opaque::declared_type);

impl StaticVal for Opaque {}

impl Val for Opaque {
    fn get_type(&self) -> &Type {
        &TYPE
    }

    fn cel_type() -> &'static Type {
        &TYPE
    }

    fn equals(&self, other: &dyn Val) -> bool {
        match (self, other.downcast_ref::<Self>()) {
            (Self::Quantity(a), Some(Self::Quantity(b))) => a == b,
            (Self::Ip(a), Some(Self::Ip(b))) => a == b,
            (Self::Cidr(a, m), Some(Self::Cidr(b, n))) => (a, m) == (b, n),
            (Self::Url(a), Some(Self::Url(b))) => a == b,
            (Self::Version(a), Some(Self::Version(b))) => a.cmp_precedence(b).is_eq(),
            (Self::Format(a), Some(Self::Format(b))) => a == b,
            _ => false,
        }
    }

    fn clone_as_boxed<'v>(&self) -> Box<dyn Val + 'v> {
        Box::new(self.clone())
    }

    fn as_any(&self) -> Option<&dyn Any> {
        Some(self)
    }
}

impl Opaque {
    pub fn declared_type() -> Type {
        Type::new_opaque_type("kubernetes.Value")
    }

    /// The first address and the length of the prefix.
    pub fn range(&self) -> Option<(IpAddr, u32)> {
        match *self {
            Self::Ip(address) => Some((address, width(address))),
            Self::Cidr(first, bits) => Some((first, bits)),
            _ => None,
        }
    }

    /// Reads a text with the constructor of a type, such as `cidr`.
    pub fn parse(constructor: &str, text: &str) -> Option<Self> {
        match constructor {
            "quantity" => text.parse().ok().map(Self::Quantity),
            "ip" => address(text).map(Self::Ip),
            "cidr" => {
                let (first, digits) = text.split_once('/')?;
                let first = address(first)?;
                let bits = digits.parse::<u32>().ok()?;
                (bits <= width(first) && bits.to_string() == digits)
                    .then_some(Self::Cidr(first, bits))
            }
            "url" => Url::parse(text).map(Self::Url),
            "semver" => text.parse().ok().map(Self::Version),
            _ => None,
        }
    }
}

/// Refuses an address of IPv4 in the form of IPv6, as Kubernetes does.
fn address(text: &str) -> Option<IpAddr> {
    text.parse().ok().filter(|it: &IpAddr| it.to_canonical() == *it)
}

fn width(address: IpAddr) -> u32 {
    if address.is_ipv4() { 32 } else { 128 }
}

/// Clears all but the first `bits` of an address.
pub(super) fn masked(address: IpAddr, bits: u32) -> IpAddr {
    let rest = width(address).saturating_sub(bits);
    match address {
        IpAddr::V4(it) => {
            IpAddr::V4((it.to_bits() & u32::MAX.checked_shl(rest).unwrap_or(0)).into())
        }
        IpAddr::V6(it) => {
            IpAddr::V6((it.to_bits() & u128::MAX.checked_shl(rest).unwrap_or(0)).into())
        }
    }
}

/// Removes a leading `v` and leading zeros from a version, and adds its missing numbers.
pub(super) fn normalized(version: &str) -> String {
    let version = version.strip_prefix('v').unwrap_or(version);
    let (numbers, suffix) = version.split_at(version.find(['-', '+']).unwrap_or(version.len()));
    let number =
        |it: &str| it.parse::<u64>().map_or_else(|_| it.to_owned(), |number| number.to_string());
    let mut numbers: Vec<String> = numbers.split('.').map(number).collect();
    if suffix.is_empty() && numbers.len() < 3 {
        numbers.resize(3, "0".to_owned());
    }
    numbers.join(".") + suffix
}

/// An absolute URL, or an absolute path.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Url {
    pub scheme: String,
    pub host: String,
    pub path: String,
    pub query: String,
}

impl Url {
    fn parse(text: &str) -> Option<Self> {
        let rest =
            text.split('#').next().filter(|it| !it.contains(|it: char| it.is_ascii_control()))?;
        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (scheme, rest) = if rest.starts_with('/') { ("", rest) } else { rest.split_once(':')? };
        let is_word = scheme.starts_with(|it: char| it.is_ascii_alphabetic())
            && scheme.chars().all(|it| it.is_ascii_alphanumeric() || "+-.".contains(it));
        let (authority, path) = match rest.strip_prefix("//") {
            Some(rest) => rest.split_at(rest.find('/').unwrap_or(rest.len())),
            None => ("", if rest.starts_with('/') { rest } else { "" }),
        };
        let host = authority.rsplit('@').next()?.to_owned();
        let url = Self {
            scheme: scheme.to_lowercase(),
            host,
            path: path.replace(' ', "%20"),
            query: query.to_owned(),
        };
        let (_, port) = url.name_and_port();
        let is_host = !url.host.contains(' ') && port.bytes().all(|it| it.is_ascii_digit());
        ((is_word || text.starts_with('/')) && is_host).then_some(url)
    }

    pub fn name_and_port(&self) -> (&str, &str) {
        let split = self.host.rsplit_once(':').filter(|(_, port)| !port.contains(']'));
        let (name, port) = split.unwrap_or((&self.host, ""));
        (name.trim_matches(['[', ']']), port)
    }
}

pub(super) const FORMATS: &str = "dns1123Label dns1123Subdomain dns1035Label qualifiedName dns1123LabelPrefix \
    dns1123SubdomainPrefix dns1035LabelPrefix labelValue uri uuid byte date datetime";

/// Checks a text against one of [`FORMATS`].
pub(super) fn check_format(format: &str, text: &str) -> Result<(), String> {
    if let Some(whole) = format.strip_suffix("Prefix") {
        let stem = text.strip_suffix('-').filter(|it| !it.is_empty());
        return check_format(whole, &stem.map_or_else(|| text.to_owned(), |it| format!("{it}a")));
    }
    let fits = match format {
        "dns1035Label" if !text.starts_with(|it: char| it.is_ascii_lowercase()) => false,
        "dns1123Label" | "dns1035Label" => return names::dns_label(text),
        "dns1123Subdomain" => return names::dns_subdomain(text),
        "qualifiedName" => return names::qualified_name(text),
        "labelValue" => return names::label_value(text),
        "uri" => Url::parse(text).is_some(),
        "uuid" => {
            let digits = text.replace('-', "");
            digits.len() == 32 && digits.bytes().all(|it| it.is_ascii_hexdigit())
        }
        "byte" => STANDARD.decode(text).is_ok(),
        "date" => text.len() == 10 && text.parse::<jiff::civil::Date>().is_ok(),
        _ => text.contains(['T', 't']) && text.parse::<jiff::Timestamp>().is_ok(),
    };
    if fits { Ok(()) } else { Err(format!("does not have the format {format}")) }
}
