//! Renders Go's `text/template` with Sprig, as Argo CD does for an ApplicationSet.
//!
//! Each result equals that of Go, or is an error. `cargo xtask judge templates` compares the two.
//! `keys` and `values` have a random order in Go, and are sorted here.
//!
//! Templates come from tenants, so `heap` limits the steps and the memory of a rendering, and the
//! parser and the interpreter limit their depth.
//!
//! Reading order: `value`, `heap`, `syntax`, `interpreter`, `functions`.

mod error;
mod functions;
mod heap;
mod interpreter;
mod missing_key;
mod number;
mod print;
mod syntax;
#[cfg(test)]
mod tests;
mod value;

pub use error::Error;
pub use functions::normalize;
pub use missing_key::MissingKey;

/// Renders a template with `data` as its dot.
///
/// The data has the types that Go reads from JSON: each number is a `float64`, and each object a
/// `map[string]any`.
pub fn render(
    template: &str,
    data: &serde_json::Value,
    missing: MissingKey,
) -> Result<String, Error> {
    render_with_string_maps(template, data, &[], missing)
}

/// Like [`render`], but the objects at the JSON pointers `string_maps` are a `map[string]string`.
///
/// Argo CD's generators use that type for `/values`, and for `/metadata/labels` and
/// `/metadata/annotations` of a cluster. `index` returns `""` for a key that such a map lacks,
/// instead of `<no value>`. Pointers to other values, and to nothing, are ignored.
pub fn render_with_string_maps(
    template: &str,
    data: &serde_json::Value,
    string_maps: &[&str],
    missing: MissingKey,
) -> Result<String, Error> {
    if !template.contains("{{") {
        return Ok(template.to_owned());
    }
    let template = syntax::parse(template)?;
    let heap = heap::Heap::default();
    let string_maps: Vec<_> = string_maps.iter().filter_map(|it| data.pointer(it)).collect();
    let dot = heap.import(data, &string_maps)?;
    interpreter::run(&template, dot, missing, &heap)
}
