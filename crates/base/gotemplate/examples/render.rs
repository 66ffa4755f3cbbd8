//! Renders templates for `cargo xtask judge templates`.
//!
//! Each line of the input is a JSON object with `template`, `data`, `stringMaps` and `option`. Each
//! line of the output is one with `output` or `error`.

use std::error::Error;
use std::io::{self, Write as _};

use kogge_gotemplate::{MissingKey, render_with_string_maps};
use serde_json::{Value, from_value, json};

fn main() -> Result<(), Box<dyn Error>> {
    let mut out = io::stdout().lock();
    for line in io::stdin().lines() {
        let mut case: Value = serde_json::from_str(&line?)?;
        let template: String = from_value(case["template"].take())?;
        let pointers: Vec<String> = from_value(case["stringMaps"].take())?;
        let pointers: Vec<&str> = pointers.iter().map(String::as_str).collect();
        let missing = MissingKey::of_options(&[from_value(case["option"].take())?])?;
        let result = match render_with_string_maps(&template, &case["data"], &pointers, missing) {
            Ok(output) => json!({ "output": output }),
            Err(error) => json!({ "error": error.to_string() }),
        };
        writeln!(out, "{result}")?;
    }
    Ok(())
}
