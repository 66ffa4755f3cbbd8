//! The functions that Kubernetes adds to CEL. Each group returns `None` for arguments that it does not take.

use std::{
    cmp::Ordering,
    collections::HashMap,
    net::IpAddr,
    sync::{Arc, LazyLock},
};

use cel::{
    DeclarationError, Env, ExecutionError,
    common::{
        types::{
            CelBool, CelDouble, CelInt, CelList, CelMap, CelMapKey, CelOptional, CelString,
            DYN_TYPE, LIST_TYPE,
        },
        value::{CowVal, Val},
    },
    extensions,
};
use kogge_model::Quantity;

use super::opaque::{self, FORMATS, Opaque};
use crate::{
    budget,
    functions::{self, Args, Returned},
};

/// The one function that `rewrite` calls for all others, with their name as the first argument.
pub(super) const CALL: &str = "@kubernetes";

const NAMES: &str = "isSorted sum min max distinct lists.range pairs__ merged__ optional.unwrap unwrapOpt find findAll \
    quantity isQuantity sign isInteger asInteger asApproximateFloat add sub isLessThan isGreaterThan compareTo \
    ip isIP ip.isCanonical family isUnspecified isLoopback isLinkLocalMulticast isLinkLocalUnicast isGlobalUnicast \
    cidr isCIDR containsIP containsCIDR masked prefixLength \
    url isURL getScheme getHost getHostname getPort getEscapedPath getQuery \
    semver isSemver major minor patch format.named validate \
    path group serviceAccount resource subresource namespace name fieldSelector labelSelector check \
    allowed reason errored error";

type Boxed<'v> = Box<dyn Val + 'v>;

pub(super) fn has(name: &str) -> bool {
    NAMES.split(' ').any(|it| it == name) || name.strip_prefix("format.").is_some_and(is_format)
}

fn is_format(name: &str) -> bool {
    FORMATS.split(' ').any(|it| it == name)
}

pub(super) fn environment() -> Arc<Env> {
    static SHARED: LazyLock<Arc<Env>> =
        LazyLock::new(|| Arc::new(declare().expect("each overload is declared once")));
    Arc::clone(&SHARED)
}

fn declare() -> Result<Env, DeclarationError> {
    let mut env = functions::declare()?;
    env.add_extension(extensions::lists)?;
    for count in 1..=4 {
        env.add_overload(
            CALL,
            &format!("{CALL}{count}"),
            (0..count).map(|_| DYN_TYPE).collect(),
            call,
        )?;
    }
    env.add_member_overload("includes", "list.includes", LIST_TYPE, vec![DYN_TYPE], |args| {
        Ok(CowVal::Owned(truth(
            functions::list(&args[0]).iter().any(|it| it.equals(args[1].as_ref())),
        )))
    })?;
    env.add_member_overload("indexOf", "list.indexOf", LIST_TYPE, vec![DYN_TYPE], |args| {
        Ok(index(functions::list(&args[0]).iter().position(|it| it.equals(args[1].as_ref()))))
    })?;
    env.add_member_overload(
        "lastIndexOf",
        "list.lastIndexOf",
        LIST_TYPE,
        vec![DYN_TYPE],
        |args| {
            Ok(index(functions::list(&args[0]).iter().rposition(|it| it.equals(args[1].as_ref()))))
        },
    )?;
    env.add_overload(
        "string",
        "string(address)",
        vec![Opaque::declared_type()],
        |args| match args[0].downcast_ref() {
            Some(Opaque::Ip(address)) => Ok(CowVal::Owned(text(&address.to_string()))),
            Some(Opaque::Cidr(first, bits)) => Ok(CowVal::Owned(text(&format!("{first}/{bits}")))),
            _ => Err(ExecutionError::function_error("string", "")),
        },
    )?;
    Ok(env)
}

/// An argument, as far as the functions distinguish them.
#[derive(Clone, Copy)]
enum Arg<'a, 'v> {
    Text(&'a str),
    Int(i64),
    Bool(bool),
    List(&'a [Boxed<'v>]),
    Map(&'a CelMap<'v>),
    Own(&'a Opaque),
    Other,
}

use Arg::{Bool, Int, List, Map, Own, Text};

impl<'a, 'v> Arg<'a, 'v> {
    fn of(value: &'a (dyn Val + 'v)) -> Self {
        let found = value.downcast_ref::<CelString>().map(|it| Text(it.inner()));
        let found = found.or_else(|| value.downcast_ref::<CelInt>().map(|it| Int(*it.inner())));
        let found = found.or_else(|| value.downcast_ref::<CelBool>().map(|it| Bool(*it.inner())));
        let found = found.or_else(|| value.downcast_ref::<CelList>().map(|it| List(it.inner())));
        let found = found.or_else(|| value.downcast_ref::<CelMap>().map(Map));
        found.or_else(|| value.downcast_ref::<Opaque>().map(Own)).unwrap_or(Self::Other)
    }
}

#[expect(clippy::needless_pass_by_value, reason = "the signature of an overload")]
fn call<'b, 'v>(args: Args<'b, 'v>) -> Returned<'b, 'v> {
    let args: Vec<_> = args.iter().map(|it| Arg::of(it.as_ref())).collect();
    let [Text(name), args @ ..] = &args[..] else {
        return Err(ExecutionError::MissingArgumentOrTarget);
    };
    let groups = [collections, texts, numbers, addresses, urls, rights];
    let result = groups.into_iter().find_map(|it| it(name, args));
    result.map(CowVal::Owned).ok_or_else(|| ExecutionError::function_error(name, ""))
}

fn collections<'v>(name: &str, args: &[Arg<'_, 'v>]) -> Option<Boxed<'v>> {
    let order = |a: &Boxed<'v>, b: &Boxed<'v>| a.as_comparer()?.compare(b.as_ref()).ok();
    Some(match (name, args) {
        ("isSorted", [List(all)]) => truth(
            all.windows(2)
                .try_fold(true, |rises, it| Some(rises && order(&it[0], &it[1])?.is_le()))?,
        ),
        ("sum", [List([])]) => int(0),
        ("sum", [List([first, rest @ ..])]) => {
            first.downcast_ref::<CelString>().is_none().then_some(())?;
            rest.iter().try_fold(first.clone(), |sum, it| {
                sum.as_adder()?.add(it.as_ref()).ok().map(CowVal::into_owned)
            })?
        }
        ("min" | "max", [List([first, rest @ ..])]) => {
            let wanted = if name == "min" { Ordering::Less } else { Ordering::Greater };
            rest.iter()
                .try_fold(first, |best, it| {
                    Some(if order(it, best)? == wanted { it } else { best })
                })?
                .clone()
        }
        ("distinct", [List(all)]) => {
            budget::spend(all.len().saturating_mul(
                all.iter().map(|it| budget::size(it.as_ref())).sum::<usize>() / 32,
            ));
            list(
                all.iter()
                    .enumerate()
                    .filter(|(at, it)| !all[..*at].contains(it))
                    .map(|(_, item)| item.clone()),
            )
        }
        ("optional.unwrap" | "unwrapOpt", [List(all)]) => list(
            all.iter()
                .filter_map(|it| Some(it.downcast_ref::<CelOptional>()?.inner()?.clone_as_boxed())),
        ),
        ("lists.range", [Int(end)]) => {
            budget::spend(usize::try_from(*end).unwrap_or(0).saturating_mul(32));
            list((0..*end).map(int))
        }
        ("pairs__", [List(all)]) => {
            list((0..).zip(*all).map(|(at, it)| list([int(at), it.clone()])))
        }
        ("pairs__", [Map(all)]) => list(
            all.inner().iter().map(|(key, it)| list([key.inner().clone_as_boxed(), it.clone()])),
        ),
        ("merged__", [List(all)]) => {
            let entries = all
                .iter()
                .map(|it| Some(it.downcast_ref::<CelMap>()?.inner().iter()))
                .collect::<Option<Vec<_>>>()?;
            let mut merged = HashMap::new();
            for (key, value) in entries.into_iter().flatten() {
                merged.insert(key.clone(), value.clone()).is_none().then_some(())?;
            }
            Box::new(CelMap::from(merged))
        }
        _ => return None,
    })
}

fn texts<'v>(name: &str, args: &[Arg<'_, 'v>]) -> Option<Boxed<'v>> {
    let parse = |constructor: &str| match args {
        [Text(given)] | [Text(given), Bool(false)] => Some(Opaque::parse(constructor, given)),
        [Text(given), Bool(true)] => Some(Opaque::parse(constructor, &opaque::normalized(given))),
        _ => None,
    };
    Some(match (name, args) {
        ("quantity" | "ip" | "cidr" | "url" | "semver", _) => Box::new(parse(name)??),
        ("isQuantity" | "isIP" | "isCIDR" | "isURL" | "isSemver", _) => {
            truth(parse(&name[2..].to_lowercase())?.is_some())
        }
        ("find" | "findAll", [Text(whole), Text(pattern), limit @ ..]) => {
            let regex = functions::regex_for(whole, pattern)?;
            let mut all = regex
                .find_iter(whole.as_bytes())
                .map(|it| text(&String::from_utf8_lossy(it.as_bytes())));
            match limit {
                [] if name == "find" => all.next().unwrap_or_else(|| text("")),
                [Int(most)] => list(all.take(usize::try_from(*most).unwrap_or(usize::MAX))),
                _ => list(all),
            }
        }
        ("format.named", [Text(format)]) => {
            optional(is_format(format).then(|| Box::new(Opaque::Format((*format).to_owned())) as _))
        }
        ("validate", [Own(Opaque::Format(format)), Text(given)]) => {
            optional(opaque::check_format(format, given).err().map(|it| list([text(&it)])))
        }
        (_, []) => Box::new(Opaque::Format(name.strip_prefix("format.")?.to_owned())),
        _ => return None,
    })
}

fn numbers<'v>(name: &str, args: &[Arg<'_, 'v>]) -> Option<Boxed<'v>> {
    let amount = |it: &Arg<'_, 'v>| match it {
        Own(Opaque::Quantity(amount)) => Some(*amount),
        Int(units) => Some(Quantity::from_units(*units)),
        _ => None,
    };
    let whole =
        |it: &Quantity| Some(it.units()).filter(|units| Quantity::from_units(*units) == *it);
    let order = || match args {
        [Own(Opaque::Quantity(a)), Own(Opaque::Quantity(b))] => Some(a.cmp(b)),
        [Own(Opaque::Version(a)), Own(Opaque::Version(b))] => Some(a.cmp_precedence(b)),
        _ => None,
    };
    Some(match (name, args) {
        ("isLessThan", _) => truth(order()?.is_lt()),
        ("isGreaterThan", _) => truth(order()?.is_gt()),
        ("compareTo", _) => int(order()? as i64),
        ("add", [Own(Opaque::Quantity(a)), b]) => Box::new(Opaque::Quantity(a.plus(amount(b)?))),
        ("sub", [Own(Opaque::Quantity(a)), b]) => Box::new(Opaque::Quantity(a.minus(amount(b)?))),
        ("sign", [Own(Opaque::Quantity(it))]) => int(it.units().signum()),
        ("isInteger", [Own(Opaque::Quantity(it))]) => truth(whole(it).is_some()),
        ("asInteger", [Own(Opaque::Quantity(it))]) => int(whole(it)?),
        ("asApproximateFloat", [Own(Opaque::Quantity(it))]) => {
            Box::new(CelDouble::from(approximate(*it)))
        }
        ("major", [Own(Opaque::Version(it))]) => int(it.major.try_into().ok()?),
        ("minor", [Own(Opaque::Version(it))]) => int(it.minor.try_into().ok()?),
        ("patch", [Own(Opaque::Version(it))]) => int(it.patch.try_into().ok()?),
        _ => return None,
    })
}

#[expect(clippy::cast_precision_loss, reason = "the result is approximate")]
fn approximate(amount: Quantity) -> f64 {
    match amount.times(1_000_000).milli() {
        i64::MAX | i64::MIN => amount.units() as f64,
        nanos => nanos as f64 / 1e9,
    }
}

fn addresses<'v>(name: &str, args: &[Arg<'_, 'v>]) -> Option<Boxed<'v>> {
    let is_link_local = |address: &IpAddr| match address {
        IpAddr::V4(it) => it.is_link_local(),
        IpAddr::V6(it) => it.is_unicast_link_local(),
    };
    Some(match (name, args) {
        ("ip.isCanonical", [Text(given)]) => {
            truth(given.parse::<IpAddr>().ok()?.to_string() == *given)
        }
        ("family", [Own(Opaque::Ip(it))]) => int(if it.is_ipv4() { 4 } else { 6 }),
        ("isUnspecified", [Own(Opaque::Ip(it))]) => truth(it.is_unspecified()),
        ("isLoopback", [Own(Opaque::Ip(it))]) => truth(it.is_loopback()),
        ("isLinkLocalUnicast", [Own(Opaque::Ip(it))]) => truth(is_link_local(it)),
        ("isLinkLocalMulticast", [Own(Opaque::Ip(IpAddr::V4(it)))]) => {
            truth(it.octets()[..3] == [224, 0, 0])
        }
        ("isLinkLocalMulticast", [Own(Opaque::Ip(IpAddr::V6(it)))]) => {
            truth(it.segments()[0] & 0xff0f == 0xff02)
        }
        ("isGlobalUnicast", [Own(Opaque::Ip(it))]) => {
            let is_broadcast = *it == IpAddr::from([255; 4]);
            truth(
                !(it.is_unspecified()
                    || it.is_loopback()
                    || it.is_multicast()
                    || is_link_local(it)
                    || is_broadcast),
            )
        }
        ("ip", [Own(Opaque::Cidr(first, _))]) => Box::new(Opaque::Ip(*first)),
        ("masked", [Own(Opaque::Cidr(first, bits))]) => {
            Box::new(Opaque::Cidr(opaque::masked(*first, *bits), *bits))
        }
        ("prefixLength", [Own(Opaque::Cidr(_, bits))]) => int((*bits).into()),
        ("containsIP" | "containsCIDR", [Own(Opaque::Cidr(first, bits)), inner]) => {
            let (address, length) = match inner {
                Text(given) => {
                    Opaque::parse(&name["contains".len()..].to_lowercase(), given)?.range()?
                }
                Own(own) => own.range()?,
                _ => return None,
            };
            truth(
                *bits <= length && opaque::masked(address, *bits) == opaque::masked(*first, *bits),
            )
        }
        _ => return None,
    })
}

fn urls<'v>(name: &str, args: &[Arg<'_, 'v>]) -> Option<Boxed<'v>> {
    let [Own(Opaque::Url(url))] = args else { return None };
    let (hostname, port) = url.name_and_port();
    Some(match name {
        "getScheme" => text(&url.scheme),
        "getHost" => text(&url.host),
        "getHostname" => text(hostname),
        "getPort" => text(port),
        "getEscapedPath" => text(&url.path),
        "getQuery" => {
            let mut all = HashMap::<String, Vec<Boxed<'v>>>::new();
            for (key, value) in form_urlencoded::parse(url.query.as_bytes()) {
                all.entry(key.into_owned()).or_default().push(text(&value));
            }
            Box::new(CelMap::from(
                all.into_iter()
                    .map(|(name, values)| (CelMapKey::from(name), list(values)))
                    .collect::<HashMap<_, _>>(),
            ))
        }
        _ => return None,
    })
}

fn rights<'v>(name: &str, args: &[Arg<'_, 'v>]) -> Option<Boxed<'v>> {
    Some(match (name, args) {
        (_, [Own(Opaque::Question(authorizer, question)), given @ ..]) => {
            let given = given.iter().map(|it| if let Text(word) = it { Some(*word) } else { None });
            let mut question = question.clone();
            question.insert(name.to_owned(), given.collect::<Option<Vec<_>>>()?.join(":"));
            if name == "check" {
                budget::spend(budget::LIMIT / 64);
                Box::new(Opaque::Decision((authorizer.0)(&question)))
            } else {
                Box::new(Opaque::Question(authorizer.clone(), question))
            }
        }
        ("allowed", [Own(Opaque::Decision(reason))]) => truth(reason.is_some()),
        ("reason", [Own(Opaque::Decision(reason))]) => text(reason.as_deref().unwrap_or_default()),
        ("errored", [Own(Opaque::Decision(_))]) => truth(false),
        ("error", [Own(Opaque::Decision(_))]) => text(""),
        _ => return None,
    })
}

fn truth<'v>(holds: bool) -> Boxed<'v> {
    Box::new(CelBool::from(holds))
}

fn int<'v>(number: i64) -> Boxed<'v> {
    Box::new(CelInt::from(number))
}

fn text<'v>(text: &str) -> Boxed<'v> {
    Box::new(CelString::from(text.to_owned()))
}

fn list<'v>(items: impl IntoIterator<Item = Boxed<'v>>) -> Boxed<'v> {
    Box::new(CelList::from(items.into_iter().collect::<Vec<_>>()))
}

fn optional(value: Option<Boxed<'_>>) -> Boxed<'_> {
    Box::new(value.map_or_else(CelOptional::none, CelOptional::of))
}

fn index<'b, 'v>(found: Option<usize>) -> CowVal<'b, 'v> {
    CowVal::Owned(int(found.and_then(|it| it.try_into().ok()).unwrap_or(-1)))
}
