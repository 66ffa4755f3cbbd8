use serde_json::json;

use super::*;

fn object() -> Value {
    json!({"kind": "Certificate",
        "metadata": {"name": "hello", "generation": 2, "labels": {"app/version": "1.2"}},
        "spec": {"replicas": 3, "ratio": 0.5, "tag": "registry/team/hello:v1", "none": null},
        "data": {"password": "aHVudGVyMg=="},
        "status": {"observedGeneration": 2, "ready": 3, "conditions": [
            {"type": "Synced", "status": "False", "lastTransitionTime": "2026-01-01T00:00:00Z"},
            {"type": "Ready", "status": "True", "observedGeneration": 2,
                "lastTransitionTime": "2026-01-01T01:00:00Z"}]}})
}

fn result(source: &str) -> Result<bool, String> {
    Expression::compile(source).and_then(|it| it.holds_for(&object())).map_err(|it| it.to_string())
}

#[track_caller]
fn check_true(sources: &[&str]) {
    for source in sources {
        assert_eq!(result(source), Ok(true), "{source}");
        assert_eq!(result(&format!("!({source})")), Ok(false), "{source}");
    }
}

#[track_caller]
fn check_error(source: &str, want: &str) {
    let error = result(source).unwrap_err();
    assert!(error.contains(want), "{error}");
}

#[test]
fn expressions_in_the_style_of_flux_work() {
    check_true(&[
        "status.conditions.filter(e, e.type == 'Ready').all(e, e.status == 'True')",
        "status.conditions.filter(e, e.type == 'Issuing').all(e, e.status == 'True')",
        "status.conditions.exists(e, e.observedGeneration == metadata.generation)",
        "status.conditions.exists_one(e, e.status == 'False')",
        "status.conditions.map(e, e.status == 'True', e.type) == ['Ready']",
        "has(status.conditions) && !has(status.phase) && !has(metadata.annotations)",
        "metadata.labels['app/version'] == '1.2' && 'app/version' in metadata.labels",
        "status.ready >= spec.replicas && spec.ratio < 1 && spec.replicas == 3.0",
        "spec.none == null && type(spec.replicas) == int && size(status.conditions) == 2",
        "status.phase == 'Done' || kind in ['Issuer', 'Certificate']",
    ]);
}

#[test]
fn optional_types_work() {
    check_true(&[
        "status.?phase.orValue('none') == 'none'",
        "metadata.?annotations[?'a'].or(optional.of('b')).value() == 'b'",
        "status.?conditions.optMap(all, size(all)).value() == 2",
        "spec.tag.split('/').last().value().split(':').first().value() == metadata.name",
        "![].first().hasValue() && !optional.ofNonZeroValue('').hasValue()",
    ]);
}

#[test]
fn extensions_of_flux_work() {
    check_true(&[
        "kind.lowerAscii().replace('cert', 'x').substring(0, 2) == 'xi' && kind.indexOf('e') == 1",
        "['a', 'b'].join('-') == 'a-b' && '%s:%d'.format([kind, 1]) == 'Certificate:1'",
        "strings.quote(' a'.trim()) == '\"a\"' && string(base64.decode(data.password)) != ''",
        "sets.contains([1, 2], [2]) && !sets.contains([1], [1, 2]) && sets.intersects([1, 2], [2, 3])",
        "sets.equivalent([1, 2], [2, 1, 1]) && !sets.equivalent([1, 2], [1])",
        r"spec.tag.matches('^\\w+/.*:v\\d$') && matches('É', '^.$') && kind.matches('(?i)^cERT')",
        "timestamp(status.conditions[1].lastTransitionTime) \
         - timestamp(status.conditions[0].lastTransitionTime) == duration('1h')",
    ]);
}

#[test]
fn named_variables_give_a_boolean_or_a_string() {
    let compile = |source| Expression::compile_with(source, &["dep", "self"]);
    let dep = json!({"a": "x"});
    let own = json!({"a": ["x"]});
    let variables = [("dep", &dep), ("self", &own)];
    let both = compile("self.a.all(it, it == dep.a && type(it) == string)").unwrap();
    assert_eq!(both.holds(&variables), Ok(true));
    assert_eq!(compile("dep.a + '/y'").unwrap().text(&variables).unwrap(), "x/y");
    let unknown = compile("deps.a").unwrap_err().to_string();
    assert_eq!(unknown, "invalid CEL expression: deps is not one of the variables dep, self");
}

#[test]
fn errors_name_the_cause_and_quote_no_value() {
    check_error("status.ready ==", "invalid CEL expression: line 1, column 16");
    check_error("", "invalid CEL expression");
    check_error("status.phase == 'Done'", "no such key: phase");
    check_error("kind", "not a boolean");
    check_error("kind.matches('(')", "an argument of matches is invalid");
    for source in ["data.password + 1", "int(data.password)", "data.password < 1", "data - data"] {
        let error = result(source).unwrap_err();
        assert!(!error.contains("aHVudGVy"), "{error}");
    }
}

#[test]
fn deep_or_long_expressions_are_refused() {
    check_error(&" ".repeat(MAX_LENGTH + 1), "longer than");
    for part in ["(", "[", "{1:", "1+", "a.", "!(", "a[", "f(", "a?1:", "-(", "a.?", "a.f()."] {
        let times = (MAX_LENGTH - 1) / part.len();
        check_error(&format!("{}a", part.repeat(times)), "invalid CEL expression");
    }
    let deepest = format!("{}true{}", "[1].all(a, ".repeat(23), ")".repeat(23));
    assert_eq!(result(&deepest), Ok(true));
    assert_eq!(result(&vec!["true"; 500].join("&&")), Ok(true));
}

#[test]
fn costly_expressions_end_at_the_limit() {
    let loops = "[0,1,2,3,4,5,6,7,8,9].all(a, ".repeat(12) + "true" + &")".repeat(12);
    let doubled = |times| format!("['aaaaaaaaaaaaaaaa']{}", ".map(a, a + a)".repeat(times));
    for source in [
        format!("{loops} || true"),
        format!("size({}) == 1", doubled(40)),
        format!("size([1]{}) == 1", ".map(a, [a, a, a, a])".repeat(20)),
        format!("{}.all(a, a.replace('a', a) == '')", doubled(14)),
        format!("{}.all(a, a.split('').join(a) == '')", doubled(11)),
        format!("{}.all(a, a.indexOf(a + 'b') == 0)", doubled(14)),
        format!("{}.all(a, sets.contains(a.split(''), a.split('')))", doubled(10)),
        format!("{}.all(a, a.matches('(a{{100}}){{100}}b'))", doubled(14)),
    ] {
        check_error(&source, "exceeds the cost limit");
    }
    assert_eq!(result("true"), Ok(true), "the next evaluation has a new budget");
}

#[test]
fn long_lists_are_within_the_limit() {
    let items: Vec<Value> = (0..5_000).map(|it| json!({"name": it.to_string()})).collect();
    let all = Expression::compile("size(items.filter(e, e.name != '').map(e, e.name)) == 5000");
    assert_eq!(all.unwrap().holds_for(&json!({"items": items})), Ok(true));
}

#[test]
fn health_checks_have_the_order_of_flux() {
    let assess = |current, in_progress, failed, object: &Value| {
        Checks::compile(current, Some(in_progress), Some(failed)).unwrap().assess(object)
    };
    assert_eq!(assess("true", "true", "true", &object()), Ok(Outcome::InProgress));
    assert_eq!(assess("true", "false", "true", &object()), Ok(Outcome::Failed));
    assert_eq!(assess("true", "", "", &object()), Ok(Outcome::Current));
    assert_eq!(assess("false", "", "", &object()), Ok(Outcome::InProgress));
    let observed =
        |it| json!({"metadata": {"generation": 2}, "status": {"observedGeneration": it}});
    assert_eq!(assess("true", "", "", &observed(json!(1))), Ok(Outcome::InProgress));
    assert_eq!(assess("true", "", "", &observed(json!("1"))), Ok(Outcome::Current));
    let error = assess("true", "", "status.a", &object()).unwrap_err().to_string();
    assert_eq!(error, "could not evaluate the CEL expression: failed: no such key: a");
}
