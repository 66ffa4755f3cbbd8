//! A tenant's template ends soon, with little memory and a small stack.

use serde_json::json;

use crate::{MissingKey, render};

const WORK: &str = "limit of steps and memory";
const LENGTH: &str = "limit of 1 MiB";
const NESTING: &str = "levels deep";

/// Renders on half the stack of a thread of tokio.
fn render_on_small_stack(template: &str) -> Result<String, String> {
    let template = template.to_owned();
    let run = move || render(&template, &json!({}), MissingKey::Default);
    let thread = std::thread::Builder::new().stack_size(1 << 20).spawn(run).unwrap();
    thread.join().unwrap().map_err(|it| it.to_string())
}

#[track_caller]
fn check(template: &str, limit: &str) {
    let error = render_on_small_stack(template).unwrap_err();
    assert!(error.contains(limit), "{error}");
}

#[test]
fn long_loops_stop() {
    check("{{range 9000000000}}{{end}}", WORK);
    check("{{until 9000000000}}", WORK);
    check("{{uniq (until 9000)}}", WORK);
    check(r#"{{$a := repeat 999999 "a"}}{{range 999}}{{$_ := contains "b" $a}}{{end}}"#, WORK);
    check(r#"{{regexFindAll "a" (repeat 99999 "a") -1}}"#, WORK);
}

#[test]
fn long_texts_are_refused() {
    check(r#"{{repeat 9000000000000000000 "abc"}}"#, LENGTH);
    check(r#"{{indent 999999 (repeat 999999 "\n")}}"#, LENGTH);
    check(r#"{{$a := repeat 999999 "a"}}{{replace "" $a $a}}"#, LENGTH);
    check(r#"{{join (repeat 999999 "a") (until 9999)}}"#, LENGTH);
    check(r#"{{range 3}}{{repeat 999999 "a"}}{{end}}"#, LENGTH);
    check(r#"{{printf "%999999999d" 1}}"#, "limit of 1000");
}

#[test]
fn values_that_double_stop() {
    check(r#"{{$a := "a"}}{{range 99}}{{$a = print $a $a}}{{end}}"#, LENGTH);
    check("{{$a := list 1}}{{range 99}}{{$a = concat $a $a}}{{end}}", WORK);
    check("{{$a := 1}}{{range 40}}{{$a = list $a $a}}{{end}}{{toYaml $a}}", WORK);
}

#[test]
fn deep_templates_do_not_overflow_the_stack() {
    check(&"{{if 1}}".repeat(9999), NESTING);
    check(&format!("{{{{{}}}}}", "(".repeat(9999)), NESTING);
    check(&format!("{}{{{{{}}}}}", "{{block `a` 1}}".repeat(40), "(not ".repeat(99)), NESTING);
    check(r#"{{define "a"}}{{template "a"}}{{end}}{{template "a"}}"#, NESTING);
    let deep_value = "{{$a := 1}}{{range 49}}{{$a = dict 1 $a}}{{end}}";
    let recursion = r#"{{define "a"}}{{$_ := toYaml . | fromYaml}}{{template "a" .}}{{end}}"#;
    check(&format!(r#"{deep_value}{recursion}{{{{template "a" $a}}}}"#), NESTING);
}

#[test]
fn deep_values_do_not_overflow_the_stack() {
    check("{{$a := 1}}{{range 9999}}{{$a = list $a}}{{end}}", NESTING);
    for usage in ["$a", "toJson $a", "deepCopy $a", "deepEqual $a $a", "merge $a $a"] {
        check(&format!(r#"{{{{$a := dict}}}}{{{{$_ := set $a "a" $a}}}}{{{{{usage}}}}}"#), NESTING);
    }
    let chain = "{{$a := 1}}{{range 15000}}{{$a = dict 1 $a}}{{end}}ok";
    assert_eq!(render_on_small_stack(chain).as_deref(), Ok("ok"));
}
