//! Writes JSON as SOPS does: indented with tabs, and with Go's escapes.

use kogge_goyaml::{Item, Node};
use serde_json::Value;

pub(super) fn write(document: &Node) -> Option<String> {
    let mut out = String::new();
    node(document, 0, &mut out)?;
    Some(out + "\n")
}

fn node(value: &Node, depth: usize, out: &mut String) -> Option<()> {
    let (items, open, close) = match value {
        Node::Map(items) => (items, '{', '}'),
        Node::List(items) => (items, '[', ']'),
        Node::Float(it) if (1e-6..1e21).contains(&it.abs()) => {
            out.push_str(&it.to_string());
            return Some(());
        }
        scalar => {
            out.push_str(&escaped(&scalar.to_json()?));
            return Some(());
        }
    };
    out.push(open);
    for (index, (key, value)) in items.iter().filter_map(Item::entry).enumerate() {
        out.push_str(if index == 0 { "\n" } else { ",\n" });
        out.push_str(&"\t".repeat(depth + 1));
        if open == '{' {
            out.push_str(&(escaped(&key.into()) + ": "));
        }
        node(value, depth + 1, out)?;
    }
    if !out.ends_with(open) {
        out.push_str(&format!("\n{}", "\t".repeat(depth)));
    }
    out.push(close);
    Some(())
}

/// Go also escapes the characters that are special in HTML and JavaScript.
fn escaped(scalar: &Value) -> String {
    let escape = |text: String, it| text.replace(it, &format!("\\u{:04x}", u32::from(it)));
    ['<', '>', '&', '\u{2028}', '\u{2029}'].into_iter().fold(scalar.to_string(), escape)
}
