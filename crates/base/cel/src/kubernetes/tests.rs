//! The API server's judge compares the functions with those of Kubernetes. These tests cover the limits.

use serde_json::json;

use super::*;

fn result(source: &str) -> Result<bool, Fault> {
    let object = json!({"a-b": 1, "long": vec![1; 20_000]});
    let mut scope = Scope::default();
    scope.bind("object", &object);
    scope.define("one", Program::compile("object.a__dash__b"));
    scope.define("broken", Program::compile("object.none"));
    scope.holds(&Program::compile(source)?)
}

#[test]
fn failed_variable_concerns_only_its_users() {
    assert_eq!(result("variables.one == 1 || variables.broken"), Ok(true));
    assert_eq!(result("has(variables.one) && variables.?one.orValue(2) == 1"), Ok(true));
    let fault = "composited variable \"broken\" fails to evaluate: no such key: none";
    assert_eq!(result("variables.broken"), Err(Fault::Wrong(fault.to_owned())));
}

#[test]
fn limits_differ_from_mistakes() {
    let chain = |times| "1+".repeat(times) + "1";
    let costly = [
        "object.long.distinct() == []",
        r"'é'.matches('^\\p{L}{1,999}$')",
        "lists.range(100000000000) == []",
        "object.long.all(i, a, object.long.all(b, a == b))",
    ];
    for source in
        costly.map(str::to_owned).into_iter().chain([chain(MAX_LENGTH / 2 - 1), chain(MAX_LENGTH)])
    {
        assert!(matches!(result(&source), Err(Fault::Limit(_))), "{source:.40}");
    }
    for source in ["1 +", "object.nothing()", "quantity('x') == quantity('1')", "[].min() == 0"] {
        assert!(matches!(result(source), Err(Fault::Wrong(_))), "{source}");
    }
}
