//! Reads a price sheet. Each error names its field.

use std::collections::BTreeMap;

use kogge_model::{
    Error, Labels, Selector, names,
    well_known::INSTANCE_TYPE_LABEL,
    yaml::{self, Reading},
};
use serde_json::{Map, Value};

use super::{NodeEntry, NodePrice, Prices, Sheet};
use crate::money::{MONTH, Rate};

/// The highest price for an hour. The limit allows for currencies with small units.
const MAX_PRICE: f64 = 1e9;

/// OpenCost's keys and their names here.
const ALIASES: [(&str, &str); 7] = [
    ("CPU", "cpu"),
    ("RAM", "memory"),
    ("GPU", "gpu"),
    ("spotRAM", "spotMemory"),
    ("defaultLBPrice", "loadBalancer"),
    ("firstFiveForwardingRulesCost", "loadBalancer"),
    ("currencyCode", "currency"),
];
/// OpenCost's prices of traffic. Both programs count one forwarding rule for a load balancer.
const NETWORK: [&str; 7] = [
    "zoneNetworkEgress",
    "regionNetworkEgress",
    "internetNetworkEgress",
    "natGatewayEgress",
    "natGatewayIngress",
    "LBIngressDataCost",
    "additionalForwardingRuleCost",
];

impl Sheet {
    /// Reads YAML or JSON, in UTF-8 or UTF-16. Reports name `source` as the origin of their prices.
    pub fn read(bytes: &[u8], source: &str) -> Result<Self, Error> {
        let mut fields = Fields::of(document(bytes)?, "")?;
        for (alias, name) in ALIASES {
            if let Some(value) = fields.left.remove(alias)
                && fields.left.insert(name.to_owned(), value).is_some()
            {
                return Err(Error::new(alias, format!("it is a duplicate of {name}")));
            }
        }
        fields.left.retain(|key, _| key != "provider" && key != "description");
        let unused = NETWORK.into_iter().filter(|it| fields.left.remove(*it).is_some());
        let unused = Some(unused.collect::<Vec<_>>().join(", ")).filter(|it| !it.is_empty());
        let warning =
            |it| format!("Network traffic is not measured. These prices are unused: {it}.");
        let warnings = unused.map(warning).into_iter().collect();
        let currency = fields.text("currency")?.unwrap_or_else(|| "USD".to_owned());
        if currency.len() != 3 || !currency.bytes().all(|it| it.is_ascii_uppercase()) {
            return Err(Error::new("currency", "it must be three capital letters, such as EUR"));
        }
        let spot = [fields.text("spotLabel")?, fields.text("spotLabelValue")?];
        let mut clusters = BTreeMap::new();
        for (name, value) in fields.map("clusters")? {
            let field = format!("clusters.{}", name.escape_debug());
            names::dns_label(&name).map_err(|it| Error::new(&field, it))?;
            clusters.insert(name, prices(Fields::of(value, &field)?)?);
        }
        let fleet = prices(fields)?;
        let spot_label = both(spot, ["spotLabel", "spotLabelValue"].map(str::to_owned))?;
        let spot_label = spot_label.map(<(String, String)>::from);
        Ok(Self { source: Some(source.into()), currency, clusters, warnings, fleet, spot_label })
    }
}

fn document(bytes: &[u8]) -> Result<Value, Error> {
    let at_line = |it: yaml::Error| Error::new(format!("line {}", it.line), it.reason);
    let text = yaml::decode_text(bytes).map_err(at_line)?;
    let mut documents = yaml::documents(&text, Reading::Kustomize).map_err(at_line)?.into_iter();
    match (documents.next(), documents.next()) {
        (Some(it), None) if it.value.is_object() => Ok(it.value),
        (_, Some(it)) => Err(Error::new(format!("line {}", it.line), "a sheet is one document")),
        _ => Err(Error::new("line 1", "a sheet must be a map of prices, such as `cpu: 0.03`")),
    }
}

fn prices(mut fields: Fields) -> Result<Prices, Error> {
    let units = [fields.price("cpu")?, fields.price("memory")?];
    let spot_units = [fields.price("spotCPU")?, fields.price("spotMemory")?];
    let mut prices = Prices {
        gpu: fields.price("gpu")?,
        spot_gpu: fields.price("spotGPU")?,
        storage: fields.price("storage")?,
        load_balancer: fields.price("loadBalancer")?,
        control_plane: fields.price("controlPlane")?,
        ..Prices::default()
    };
    for (class, value) in fields.map("storageClasses")? {
        let field = fields.path(&format!("storageClasses.{class}"));
        prices.storage_classes.insert(class, price(&value).map_err(|it| Error::new(field, it))?);
    }
    let nodes = fields.take("nodes", "a list", |it| it.as_array().cloned())?;
    for (at, value) in nodes.into_iter().flatten().enumerate() {
        let entry = node_entry(Fields::of(value, &fields.path(&format!("nodes[{at}]")))?)?;
        if let Some(earlier) = prices.nodes.iter().find(|it| covers(it, &entry)) {
            let reason = format!("it never applies, since {} matches its nodes", earlier.field);
            return Err(Error::new(entry.field, reason));
        }
        prices.nodes.push(entry);
    }
    fields.finish()?;
    prices.units = both(units, ["cpu", "memory"].map(|it| fields.path(it)))?;
    prices.spot_units = both(spot_units, ["spotCPU", "spotMemory"].map(|it| fields.path(it)))?;
    Ok(prices)
}

fn node_entry(mut fields: Fields) -> Result<NodeEntry, Error> {
    let mut selector = Selector::parse(&fields.text("selector")?.unwrap_or_default())
        .map_err(|it| Error::new(fields.path("selector"), it.to_string()))?;
    if let Some(kind) = fields.text("instanceType")? {
        names::label_value(&kind).map_err(|it| Error::new(fields.path("instanceType"), it))?;
        selector
            .0
            .extend(Selector::of_labels(&Labels::from([(INSTANCE_TYPE_LABEL.into(), kind)])).0);
    }
    let spot = fields.take("spot", "true or false", Value::as_bool)?;
    let units = [fields.price("cpu")?, fields.price("memory")?];
    let whole = fields.price("price")?;
    let gpu = fields.price("gpu")?;
    fields.finish()?;
    let price = match (whole, both(units, ["cpu", "memory"].map(|it| fields.path(it)))?) {
        (Some(it), None) => NodePrice::Whole(it),
        (None, Some(it)) => NodePrice::Units(it),
        _ => return Err(Error::new(fields.at, "it needs either price, or cpu and memory")),
    };
    Ok(NodeEntry { field: fields.at, selector, spot, price, gpu })
}

/// Whether `earlier` matches every node that `later` matches.
fn covers(earlier: &NodeEntry, later: &NodeEntry) -> bool {
    (earlier.spot.is_none() || earlier.spot == later.spot)
        && earlier.selector.0.iter().all(|it| later.selector.0.contains(it))
}

fn both<T>(values: [Option<T>; 2], [first, second]: [String; 2]) -> Result<Option<[T; 2]>, Error> {
    match values {
        [Some(a), Some(b)] => Ok(Some([a, b])),
        [None, None] => Ok(None),
        [None, _] => Err(Error::new(first, format!("it is required with {second}"))),
        [_, None] => Err(Error::new(second, format!("it is required with {first}"))),
    }
}

/// Reads `0.03`, `"0.03"`, `0.03/hour` or `22/month`.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a checked range")]
fn price(value: &Value) -> Result<Rate, &'static str> {
    const FORM: &str = "it must be a price such as 0.03 (for an hour) or 22/month";
    let text = kogge_model::json::unquoted(value);
    let (number, unit) = text.split_once('/').unwrap_or((&text, "hour"));
    let number = number.trim().parse().ok().filter(|it: &f64| it.is_finite()).ok_or(FORM)?;
    let monthly = match unit.trim() {
        "hour" => number * f64::from(MONTH),
        "month" => number,
        _ => return Err(FORM),
    };
    if monthly < 0.0 {
        return Err("it must not be negative");
    }
    if monthly > MAX_PRICE * f64::from(MONTH) {
        return Err("it must be at most 1000000000 for an hour");
    }
    Ok((monthly * 1e9).round() as Rate)
}

/// The fields of a map that have not been read yet.
struct Fields {
    at: String,
    left: Map<String, Value>,
    known: Vec<&'static str>,
}

impl Fields {
    fn of(value: Value, at: &str) -> Result<Self, Error> {
        let Value::Object(left) = value else { return Err(Error::new(at, "it must be a map")) };
        Ok(Self { at: at.to_owned(), left, known: Vec::new() })
    }

    fn path(&self, name: &str) -> String {
        let dot = if self.at.is_empty() { "" } else { "." };
        format!("{}{dot}{}", self.at, name.escape_debug())
    }

    fn take<T>(
        &mut self,
        name: &'static str,
        form: &str,
        read: impl Fn(&Value) -> Option<T>,
    ) -> Result<Option<T>, Error> {
        self.known.push(name);
        let value = self.left.remove(name);
        let invalid = || Error::new(self.path(name), format!("it must be {form}"));
        value.map(|it| read(&it).ok_or_else(invalid)).transpose()
    }

    fn text(&mut self, name: &'static str) -> Result<Option<String>, Error> {
        self.take(name, "a string", |it| it.as_str().map(str::to_owned))
    }

    fn map(&mut self, name: &'static str) -> Result<Map<String, Value>, Error> {
        Ok(self.take(name, "a map", |it| it.as_object().cloned())?.unwrap_or_default())
    }

    fn price(&mut self, name: &'static str) -> Result<Option<Rate>, Error> {
        let price = self.take(name, "a price", |it| Some(price(it)))?;
        price.transpose().map_err(|it| Error::new(self.path(name), it))
    }

    fn finish(&self) -> Result<(), Error> {
        let Some(name) = self.left.keys().next() else { return Ok(()) };
        let reason = format!("unknown field; the fields are {}", self.known.join(", "));
        Err(Error::new(self.path(name), reason))
    }
}
