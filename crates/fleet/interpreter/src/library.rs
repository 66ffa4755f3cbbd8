//! The modules that Karmada's scripts use: `kube`, and the clock of `os`.

use std::collections::BTreeMap;

use jiff::Timestamp;
use kogge_model::{PodSpec, Quantity, ResourceName};
use mlua::{Error, Lua, Table, Value, Variadic};
use serde_json::json;

use crate::values::Converter;

/// The longest format of a date, in bytes.
const MAX_FORMAT: usize = 256;

pub(crate) fn install(lua: &Lua, now: Timestamp) -> mlua::Result<()> {
    let os = lua.create_table()?;
    os.set("time", lua.create_function(move |_, parts: Option<Table>| time(parts.as_ref(), now))?)?;
    let date = move |_: &Lua, (format, at): (Option<String>, Option<i64>)| {
        let at = at.map_or(Ok(now), Timestamp::from_second).map_err(Error::runtime)?;
        let format = format.as_deref().unwrap_or("%c").trim_start_matches('!');
        if format.starts_with("*t") || format.len() > MAX_FORMAT {
            return Err(Error::runtime("os.date: the format is not supported"));
        }
        jiff::fmt::strtime::format(format, at).map_err(Error::runtime)
    };
    os.set("date", lua.create_function(date)?)?;
    lua.globals().set("os", os)?;
    let require = |lua: &Lua, name: String| match name.as_str() {
        "kube" => kube(lua),
        "math" | "os" | "string" | "table" => lua.globals().get(name),
        _ => Err(Error::runtime(format!("there is no module {name:?}"))),
    };
    lua.globals().set("require", lua.create_function(require)?)
}

/// Returns the seconds since 1970, of now or of a time in UTC.
fn time(parts: Option<&Table>, now: Timestamp) -> mlua::Result<i64> {
    let Some(parts) = parts else { return Ok(now.as_second()) };
    let part =
        |name: &str, default: i8| Ok::<_, Error>(parts.get::<Option<i8>>(name)?.unwrap_or(default));
    let year = parts.get("year")?;
    let month = parts.get("month")?;
    let day = parts.get("day")?;
    let hour = part("hour", 12)?;
    let minute = part("min", 0)?;
    let second = part("sec", 0)?;
    let civil = jiff::civil::DateTime::new(year, month, day, hour, minute, second, 0);
    let at = civil.and_then(|it| jiff::tz::Offset::UTC.to_timestamp(it));
    at.map(Timestamp::as_second).map_err(Error::runtime)
}

fn kube(lua: &Lua) -> mlua::Result<Table> {
    let kube = lua.create_table()?;
    let add = |_: &Lua, all: Variadic<Option<String>>| {
        let add =
            |sum: Quantity, it: &Option<String>| Ok::<_, Error>(sum.plus(quantity(it.as_deref())?));
        Ok(all.iter().try_fold(Quantity::default(), add)?.to_string())
    };
    kube.set("resourceAdd", lua.create_function(add)?)?;
    let number = |_: &Lua, text: Option<String>| as_number(quantity(text.as_deref())?);
    kube.set("getResourceQuantity", lua.create_function(number)?)?;
    kube.set("accuratePodRequirements", lua.create_function(requirements)?)?;
    kube.set("getPodDependencies", lua.create_function(dependencies)?)?;
    Ok(kube)
}

fn quantity(text: Option<&str>) -> mlua::Result<Quantity> {
    let text = text.unwrap_or("0");
    text.parse().map_err(|_| Error::runtime(format!("{text:?} is no quantity")))
}

fn as_number(amount: Quantity) -> mlua::Result<f64> {
    if amount.is_negative() {
        return Err(Error::runtime(format!("{amount} is negative")));
    }
    let is_whole = Quantity::from_units(amount.units()) == amount;
    let text = if is_whole { amount.units().to_string() } else { format!("{}e-3", amount.milli()) };
    text.parse().map_err(Error::runtime)
}

/// Returns the requirements of a pod template.
fn requirements(lua: &Lua, template: Table) -> mlua::Result<Value> {
    let spec = &Converter::default().decode(&Value::Table(template))?["spec"];
    let requests = PodSpec::from_value(spec).map_err(Error::runtime)?.requests;
    let names = requests.iter().map(|(name, _)| name).filter(|it| *it != ResourceName::Pods);
    let amount = |it: ResourceName| (it.as_str().to_owned(), requests.quantity(&it).to_string());
    let amounts: BTreeMap<String, String> = names.map(amount).collect();
    let mut found = json!({"priorityClassName": spec["priorityClassName"]});
    if !amounts.is_empty() {
        found["resourceRequest"] = json!(amounts);
    }
    Converter::default().encode(lua, &found)
}

/// Returns the objects that a pod template names.
fn dependencies(lua: &Lua, arguments: (Table, Option<String>)) -> mlua::Result<Value> {
    // mlua passes the arguments of a Lua function as one tuple.
    let (template, namespace) = arguments;
    let spec = &Converter::default().decode(&Value::Table(template))?["spec"];
    let namespace = namespace.unwrap_or_else(|| "default".to_owned());
    let pod = json!({"kind": "Pod", "metadata": {"namespace": namespace}, "spec": spec});
    let all = kogge_placement::dependencies::of(&pod).into_iter().map(
        |it| json!({"apiVersion": "v1", "kind": it.kind, "namespace": namespace, "name": it.name}),
    );
    Converter::default().encode(lua, &all.collect())
}
