//! Tests without Go. `cargo xtask judge templates` confirms the results in `cases.txt`.

mod limits;

use serde_json::{Value, json};

use crate::{MissingKey, render, render_with_string_maps};

#[test]
fn results_equal_those_of_go() {
    let data: Value = serde_json::from_str(include_str!("data.json")).unwrap();
    let lines = include_str!("cases.txt").lines();
    for line in lines.filter(|it| !it.is_empty() && !it.starts_with('#')) {
        let (template, expected) = line.split_once(" ⇒ ").unwrap();
        let template = template.replace('⏎', "\n");
        let result = render_with_string_maps(&template, &data, &["/labels"], MissingKey::Default);
        match expected {
            "error" | "refused" => assert!(result.is_err(), "{template} gives {result:?}"),
            _ => assert_eq!(result, Ok(serde_json::from_str(expected).unwrap()), "{template}"),
        }
    }
}

#[track_caller]
fn check(template: &str, missing: MissingKey, expected: &str) {
    let result = render(template, &json!({ "app": { "name": "shop" } }), missing);
    assert_eq!(result.unwrap_or_else(|it| it.to_string()), expected);
}

#[test]
fn the_option_decides_about_missing_keys() {
    check("{{.a.b}}", MissingKey::Default, "<no value>");
    check("{{.a}}", MissingKey::Zero, "<no value>");
    check("{{.a.b}}", MissingKey::Zero, r#"line 1: cannot read the field "b" of <nil>"#);
    check("{{.app.a | default 1}}", MissingKey::Error, r#"line 1: map has no entry for key "a""#);
    check(r#"{{index .app "a" | default 1}}"#, MissingKey::Error, "1");
}

#[test]
fn the_last_option_wins() {
    let read = |options: [&str; 2]| MissingKey::of_options(&options.map(str::to_owned));
    assert_eq!(MissingKey::of_options(&[]), Ok(MissingKey::Default));
    assert_eq!(read(["missingkey=zero", "missingkey=error"]), Ok(MissingKey::Error));
    let error = read(["strict", "missingkey=error"]).unwrap_err();
    assert_eq!(error.to_string(), r#"unknown template option "strict""#);
}

#[test]
fn an_error_is_one_line_with_its_cause() {
    let check = |template, expected| check(template, MissingKey::Default, expected);
    check("\n{{if false}}{{uper 1}}{{end}}", r#"line 2: function "uper" is unknown to kogge"#);
    check("{{range 1}}\n{{fail `a\nb`}}{{end}}", "line 2: fail: a b");
    check("{{upper .app.nme}}", "line 1: upper: argument 1 must be string, but is <nil>");
    check("{{trunc 1}}", "line 1: trunc: needs 2 arguments, got 1");
    check(
        "{{now}}",
        r#"line 1: function "now" is not allowed, because a time would change the result at each run"#,
    );
}
