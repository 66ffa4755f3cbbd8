use kogge_api::interpreter::Scripts;
use serde_json::{Value, json};

use super::*;

fn now() -> Timestamp {
    "2026-01-02T03:04:05Z".parse().unwrap()
}

fn interpreter(operation: Operation, body: &str) -> Interpreter {
    let (field, function) = operation.names();
    let script = format!("function {function}(it, more)\n{body}\nend");
    let scripts: Scripts = serde_json::from_value(json!({field: {"luaScript": script}})).unwrap();
    let mut interpreter = Interpreter::new(now);
    interpreter.add("pools", &scripts);
    interpreter
}

fn reflect(body: &str, object: &Value) -> Result<Value, String> {
    interpreter(Operation::Reflect, body).reflect(object).unwrap()
}

#[track_caller]
fn fails(body: &str, cause: &str) {
    let error = reflect(body, &json!({})).unwrap_err();
    assert!(error.starts_with("ReflectStatus of customization pools failed: "), "{error}");
    assert!(error.contains(cause), "{error}");
}

#[test]
fn endless_work_ends() {
    fails("while true do end", "it ran ");
    fails("while true do pcall(function() while true do end end) end", "it ran ");
    fails("local s = ('x'):rep(1e6) while true do s:find('y', 1, true) end", "it ran longer");
    fails("return {a = ('a'):rep(99):match(('a*'):rep(20) .. 'b')}", "too costly for 99 bytes");
    fails("return {a = (''):rep(2e9)}", "the count is too large");
    fails("table.insert({}, -2e9, 1)", "out of range");
    fails("local function f() return 1 + f() end f()", "stack overflow");
    fails("local function f() ('a'):gsub('a', f) end f()", "stack overflow");
}

#[test]
fn nested_calls_and_long_lists_of_values_end_only_the_script() {
    fails("local function f() table.sort({1, 2}, f) end f()", "stack overflow");
    let nested = "local function f() return pcall(f) end return {n = select('#', f())}";
    assert_eq!(reflect(nested, &json!({})), Ok(json!({"n": 17})));
    let list = |length: u32| format!("local t = {{}} for i = 1, {length} do t[i] = 'a' .. i end ");
    let many = list(200) + "return {n = select('#', pcall(unpack, t))}, nil, unpack(t)";
    assert_eq!(reflect(&many, &json!({})), Ok(json!({"n": 201})));
    fails(&(list(300) + "return unpack(t)"), "more than 250 results");
    let holding = "local function f() assert(pcall(f, unpack(t))) end f()";
    fails(&(list(7000) + holding), "");
}

#[test]
fn memory_is_limited() {
    fails("local s = 'x' while true do s = s .. s end", "more than 32 MiB");
    fails("local t = {} t.t = t return t", "nested too deeply");
    fails("local t = {1} for i = 1, 60 do t = {t, t} end return {t = t}", "too large");
}

#[test]
fn scripts_reach_nothing_outside() {
    let names = "io debug package coroutine load loadstring dofile loadfile getfenv setmetatable";
    for name in names.split(' ').chain(["os.execute", "os.getenv", "string.dump"]) {
        assert_eq!(
            reflect(&format!("return {{a = {name} == nil}}"), &json!({})),
            Ok(json!({"a": true}))
        );
    }
    fails("require('io')", "there is no module");
    assert!(Operation::Health.check("\x1bLuaQ", now()).is_err());
}

#[test]
fn calls_share_no_state() {
    let counting = interpreter(Operation::Reflect, "n = (n or 0) + 1 return {n = n}");
    for _ in 0..2 {
        assert_eq!(counting.reflect(&json!({})), Some(Ok(json!({"n": 1}))));
    }
}

#[test]
fn values_return_unchanged() {
    let object =
        json!({"list": [], "map": {}, "all": [1, 2.5, "x", true, {}, []], "big": 1_i64 << 40});
    assert_eq!(reflect("it.new = {} return it", &object), Ok(object));
    assert_eq!(reflect("return {a = 4 / 2 .. ''}", &json!({})), Ok(json!({"a": "2"})));
    fails("return {1, a = 2}", "both names and indexes");
    fails("return {a = 0 / 0}", "no such number");
}

#[test]
fn errors_name_the_line() {
    fails("return it.spec.size", "line 2: attempt to index field 'spec'");
    let error = Operation::Health.check("function Other() end", now());
    assert_eq!(error, Err("the script defines no function InterpretHealth".to_owned()));
    assert!(Operation::Health.check("function (", now()).unwrap_err().starts_with("line 1:"));
}

#[test]
fn library_reads_pods_quantities_and_the_clock() {
    let body = "local kube = require('kube')
        return {sum = kube.resourceAdd('1Gi', '512Mi', nil), cores = kube.getResourceQuantity('250m'),
            needs = kube.accuratePodRequirements(it), uses = kube.getPodDependencies(it, 'shop'),
            at = os.date('!%Y-%m-%dT%H:%M:%SZ'), word = ('a-12'):match('^%a+%-(%d+)$')}";
    let container = json!({"resources": {"requests": {"cpu": "100m"}}});
    let pod = json!({"spec": {"serviceAccountName": "web", "containers": [container, container]}});
    let account =
        json!({"apiVersion": "v1", "kind": "ServiceAccount", "namespace": "shop", "name": "web"});
    let want = json!({"sum": "1536Mi", "cores": 0.25, "needs": {"resourceRequest": {"cpu": "200m"}},
        "uses": [account], "at": "2026-01-02T03:04:05Z", "word": "12"});
    assert_eq!(reflect(body, &pod), Ok(want));
}

#[test]
fn results_of_the_wrong_form_are_errors() {
    let replicas = |body| interpreter(Operation::Replicas, body).replicas(&json!({})).unwrap();
    assert_eq!(replicas("return 3"), Ok((3, None)));
    assert!(replicas("return -1").unwrap_err().contains("whole number"));
    assert!(replicas("return 1, {resourceRequest = {cpu = 'x'}}").unwrap_err().contains("cpu"));
    for (change, cause) in [
        ("metadata.name = 'b'", "must keep metadata.name"),
        ("spec = nil", "must keep spec"),
        ("metadata.labels = {'a'}", "metadata.labels must be"),
        ("metadata.annotations = {a = more}", "metadata.annotations must be"),
    ] {
        let script = interpreter(Operation::Revise, &format!("it.{change} return it"));
        let object = json!({"metadata": {"name": "a"}, "spec": {}});
        let error = script.revise(&object, 1).unwrap().unwrap_err();
        assert!(error.contains(cause), "{error}");
    }
    let nameless =
        interpreter(Operation::Dependencies, "return {{apiVersion = 'v1', kind = 'Secret'}}");
    assert!(nameless.dependencies(&json!({})).unwrap().is_err());
    assert_eq!(nameless.is_healthy(&json!({})), None);
}

#[test]
fn revision_keeps_large_integers_that_it_does_not_touch() {
    let script = interpreter(Operation::Revise, "it.spec.size = more return it");
    let object = |size: u32| {
        let spec = json!({"size": size, "ids": [9_007_199_254_740_993_u64, i64::MIN + 1]});
        json!({"metadata": {"name": "a"}, "spec": spec})
    };
    assert_eq!(script.revise(&object(1), 2), Some(Ok(object(2))));
}

/// `cargo xtask judge karmada` names the folder with the interpreters that Karmada ships.
#[test]
fn karmadas_own_scripts_give_the_results_of_its_tests() {
    let folder = std::env::var_os("KOGGE_KARMADA_SCRIPTS");
    let missing = "the scripts of Karmada (cargo xtask judge karmada)";
    let Some(folder) = kogge_testkit::skip::unless_given(folder, missing) else { return };
    let children = |at: std::path::PathBuf| at.read_dir().unwrap().map(|it| it.unwrap().path());
    let folders = |at| children(at).filter(|it| it.is_dir());
    let documents = |file: std::path::PathBuf| {
        let text = std::fs::read_to_string(file).unwrap();
        let all = kogge_model::yaml::documents(&text, kogge_model::yaml::Reading::Kubectl).unwrap();
        all.into_iter().map(|it| it.value)
    };
    let mut cases = 0;
    let mut wrong = Vec::new();
    for kind in folders(folder.into()).flat_map(folders).flat_map(folders) {
        let mut interpreter = Interpreter::new(now);
        for it in documents(kind.join("customizations.yaml")) {
            interpreter.add("shipped", &parse(it["spec"]["customizations"].clone()).unwrap());
        }
        for case in children(kind.join("testdata")).flat_map(documents) {
            let Some([got, want]) = outcome(&interpreter, &case) else { continue };
            cases += 1;
            if comparable(&got) != comparable(&want) {
                wrong.push(format!("{}: {}\n  {got}\n  {want}", kind.display(), case["name"]));
            }
        }
    }
    eprintln!("{} of {cases} cases of Karmada's scripts have its result", cases - wrong.len());
    assert!(cases > 500 && wrong.is_empty(), "{}", wrong.join("\n"));
}

/// Returns the result of a case, and the expected one. `None` for `Retain`.
fn outcome(interpreter: &Interpreter, case: &Value) -> Option<[Value; 2]> {
    let object = case.get("desiredObj").unwrap_or(&case["observedObj"]);
    let observed = case.get("observedObj").unwrap_or(object);
    let want = &case["output"];
    let requests = |it: &Value| {
        json!([it["name"], it["replicas"], it["replicaRequirements"]["resourceRequest"]])
    };
    let sorted = |mut all: Vec<Value>| {
        all.sort_by_key(Value::to_string);
        all.dedup();
        Value::from(all)
    };
    let each = |all: &Value, part: &dyn Fn(&Value) -> Value| {
        sorted(kogge_model::json::items(all).iter().map(part).collect())
    };
    let (got, want) = match case["operation"].as_str()? {
        "InterpretReplica" => {
            (interpreter.replicas(object)?.map(|it| it.0.into()), want["replica"].clone())
        }
        "InterpretComponent" => (
            interpreter.components(object)?.map(|it| each(&json!(it), &requests)),
            each(&want["components"], &requests),
        ),
        "ReviseReplica" => {
            let replicas = parse(case["inputReplicas"].clone()).unwrap_or(0);
            (interpreter.revise(object, replicas)?, want["revised"].clone())
        }
        "InterpretStatus" => (interpreter.reflect(observed)?, want["status"].clone()),
        "InterpretHealth" => {
            (interpreter.is_healthy(observed)?.map(Value::from), want["healthy"].clone())
        }
        "AggregateStatus" => (
            interpreter.aggregate(object, &case["statusItems"])?,
            want.get("aggregatedStatus")?["status"].clone(),
        ),
        "InterpretDependency" => {
            let named = |it: &Dependency| json!([it.kind, it.name]);
            let got = interpreter
                .dependencies(object)?
                .map(|all| sorted(all.iter().map(named).collect()));
            let name = |it: &Value| json!([it["kind"], it["name"].as_str().unwrap_or_default()]);
            (got, each(&want["dependencies"], &name))
        }
        _ => return None,
    };
    Some([got.unwrap_or_else(Value::from), want])
}

/// Removes times and empty values, sorts conditions, and writes quantities in whole bytes.
fn comparable(value: &Value) -> Value {
    let is_empty = |it: &Value| it.is_null() || *it == json!({}) || *it == json!([]);
    let comparable = match value {
        Value::Array(items) => items.iter().map(comparable).collect(),
        Value::Object(fields) => {
            let fields = fields.iter().filter(|it| !it.0.ends_with("Time"));
            let fields = fields.map(|(name, field)| {
                let mut field = comparable(field);
                if let Some(all) = field.as_array_mut().filter(|_| name == "conditions") {
                    all.sort_by_key(Value::to_string);
                }
                (name.clone(), field)
            });
            Value::Object(fields.filter(|it| !it.1.is_null()).collect())
        }
        other => {
            let amount = kogge_model::json::unquoted(other).parse::<Quantity>();
            let rounded = amount.and_then(|it| it.to_string().parse::<Quantity>());
            rounded.map_or_else(|_| other.clone(), |it| it.milli().into())
        }
    };
    if is_empty(&comparable) { Value::Null } else { comparable }
}
