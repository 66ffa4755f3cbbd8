use std::collections::BTreeMap;

use kogge_model::{Labels, labels_of};

use super::{clusters::Member, *};

const FILES: [(&str, &str); 7] = [
    ("apps/web/all.yaml", ""),
    ("apps/My_DB/base/all.yaml", ""),
    ("apps/.hidden/all.yaml", ""),
    ("envs/config.yaml", "env: top"),
    ("envs/eu/config.yaml", "{env: eu, size: {pods: 3}, account: 1000000, path: ignored}"),
    ("envs/us/east/config.yaml", "[{env: us1}, {env: us2}]"),
    ("broken/config.yaml", "a: [1"),
];

const GIT: &str = "repoURL: url, revision: main";

fn yaml(text: &str) -> Value {
    yaml::documents(text, Reading::Kubectl).unwrap().remove(0).value
}

fn fleet() -> Vec<Cluster> {
    let cluster = |name, endpoint, aliases, labels: &str| {
        let labels = &labels_of(&yaml(labels));
        let annotations = &Labels::new();
        Cluster::of(&Member {
            name,
            endpoint,
            aliases,
            is_local: name == "home",
            labels,
            annotations,
        })
    };
    vec![
        cluster("home", "https://home", vec!["in-cluster"], "{env: admin}"),
        cluster("eu", "https://eu", vec!["Prod_EU"], "{env: prod}"),
        cluster("us", "", vec![], "{env: dev}"),
    ]
}

fn expanded(spec: &str) -> Result<Vec<Value>, Error> {
    let files = BTreeMap::from(FILES);
    let paths = files.keys().map(|it| (*it).to_owned()).collect();
    let checkouts = &[Checkout::new(paths, Box::new(|path| Ok(files[path].into())))];
    let spec = &yaml(&format!("{{{spec}}}"));
    let find = &|destination: &Destination| Some(destination.cluster().to_owned());
    expand(&Set { name: "shop", namespace: "argocd", spec, clusters: &fleet(), checkouts, find })
}

/// The names of the Applications, or the error. A template that starts with a dot or a call is Go's.
fn names(generator: &str, name: &str) -> String {
    let is_go = name.contains("{{.") || name.contains("{{index");
    let template = format!("{{metadata: {{name: '{name}'}}, spec: {{}}}}");
    match expanded(&format!("goTemplate: {is_go}, generators: [{generator}], template: {template}"))
    {
        Ok(all) => all.iter().map(object::name).collect::<Vec<_>>().join(" "),
        Err(error) => error.to_string(),
    }
}

#[track_caller]
fn check(generator: &str, name: &str, want: &str) {
    assert_eq!(names(generator, name), want);
}

#[track_caller]
fn refuses(generator: &str, name: &str, cause: &str) {
    let found = names(generator, name);
    assert!(found.contains(cause), "{found}");
}

#[test]
fn directories_are_entries_unless_hidden_or_excluded() {
    let of = |patterns| format!("{{git: {{{GIT}, directories: [{patterns}]}}}}");
    check(
        &of("{path: 'apps/*'}"),
        "{{path.basenameNormalized}}:{{path[0]}}",
        "my-db:apps web:apps",
    );
    check(&of("{path: 'apps/**'}"), "{{.path.path}}", "apps/My_DB apps/web");
    check(&of("{path: 'apps/M*', exclude: true}, {path: 'apps/*'}"), "{{path}}", "apps/web");
    let prefixed = of("{path: apps/web}").replace("revision", "pathParamPrefix: app, revision");
    check(&prefixed, "{{app.path.basename}}", "web");
    check(&prefixed, "{{index .app.path.segments 1}}", "web");
}

#[test]
fn files_give_their_maps() {
    let of = |pattern| format!("{{git: {{{GIT}, files: [{{path: '{pattern}'}}]}}}}");
    check(&of("envs/**/config.yaml"), "{{.env}}@{{.path.basename}}", "eu@eu us1@east us2@east");
    check(&of("envs/*.yaml"), "{{env}}", "top eu us1 us2");
    check(
        &of("envs/eu"),
        "{{size.pods}} {{account}} {{path}} {{other}}",
        "3 1e+06 envs/eu {{other}}",
    );
    refuses(&of("*/config.yaml"), "{{env}}", "spec.generators[0].git: broken/config.yaml: line");
}

#[test]
fn clusters_have_the_names_that_argo_cd_had() {
    let all = "in-cluster=https://kubernetes.default.svc prod-eu=https://eu us=us";
    check("{clusters: {}}", "{{nameNormalized}}={{server}}", all);
    let of = |selector| format!("{{clusters: {{selector: {selector}}}}}");
    check(
        &of("{matchLabels: {argocd.argoproj.io/secret-type: cluster}}"),
        "{{name}}",
        "Prod_EU us",
    );
    check(
        &of("{matchExpressions: [{key: env, operator: NotIn, values: [dev]}]}"),
        "{{name}}",
        "Prod_EU",
    );
    check(
        &of("{matchLabels: {env: admin}}"),
        "{{.name}}{{index .metadata.labels \"no\"}}",
        "in-cluster",
    );
    check("{clusters: {flatList: true}}", "{{.clusters | len}}", "3");
    refuses(&of("{env: prod}"), "{{name}}", "unknown field env");
    refuses("{clusters: {selecter: {}}}", "{{name}}", "unknown field `selecter`");
}

#[test]
fn second_generator_of_a_matrix_uses_the_first() {
    let first = "{list: {elements: [{app: web, env: prod}]}}";
    let matrix = |second: &str| format!("{{matrix: {{generators: [{first}, {second}]}}}}");
    let second = "{clusters: {selector: {matchLabels: {env: '{{.env}}'}}, values: {a: '{{.app}}', b: '{{.name}}'}}}";
    check(&matrix(second), "{{.values.a}}-{{.values.b}}", "web-Prod_EU");
    check(&matrix("{list: {elements: [{env: other}]}}"), "{{.env}}", "prod");
    refuses(
        &matrix("{list: {elements: [{env: other}]}}"),
        "{{env}}",
        "both generators have the parameter env",
    );
    let templated = "{git: {repoURL: '{{app}}', directories: [{path: '*'}]}}";
    refuses(&matrix(templated), "{{app}}", "a parameter in repoURL or revision is not supported");
    refuses(&matrix(&matrix(&matrix(first))), "{{app}}", "nested only once");
}

#[test]
fn merge_changes_entries_and_adds_none() {
    let merge = |second: &str| {
        let first = "{clusters: {values: {size: small}}}";
        format!(
            "{{merge: {{mergeKeys: [name], generators: [{first}, {{list: {{elements: [{second}]}}}}]}}}}"
        )
    };
    let second = "{name: us, values: {size: large}}, {name: mars}";
    check(&merge(second), "{{name}}-{{values.size}}", "Prod_EU-small in-cluster-small us-large");
    check(&merge(second), "{{.name}}-{{.values.size}}", "Prod_EU-small in-cluster-small us-large");
    refuses(&merge("{name: us}, {name: us}"), "{{name}}", "two entries have the merge keys");
}

#[test]
fn one_bad_entry_fails_the_whole_set() {
    let list = "{list: {elements: [{name: a, tier: x}, {name: b}]}}";
    refuses(list, "same", "entry 2 of spec.generators[0] (b): an earlier entry has the name");
    refuses(
        list,
        "{{.tier | upper}}",
        "entry 2 of spec.generators[0] (b): spec.template: metadata: name:",
    );
    refuses(
        &format!("{list}, {{pullRequest: {{}}}}"),
        "{{name}}",
        "generators[1].pullRequest is not supported",
    );
    check(&list.replace("{list", "{selector: {matchLabels: {name: b}}, list"), "{{name}}", "b");
}

#[test]
fn huge_matrix_is_refused() {
    let list = format!("{{list: {{elements: [{}]}}}}", ["{}"; 30].join(", "));
    let square = format!("{{matrix: {{generators: [{list}, {list}]}}}}");
    refuses(&format!("{{matrix: {{generators: [{square}, {square}]}}}}"), "a", "too many");
}

#[test]
fn patch_changes_all_but_the_project() {
    let spec = r#"goTemplate: true,
        generators: [{list: {elements: [{auto: true}], template: {spec: {source: {path: own, chart: ''}}}}}],
        template: {metadata: {name: a, namespace: other}, spec: {project: team, source: {path: shared, chart: kept}}},
        templatePatch: "metadata: {finalizers: [more]}\nspec:\n  project: default\n{{if .auto}}  syncPolicy: {automated: {}}{{end}}""#;
    let made = expanded(spec).unwrap().remove(0);
    let source = json!({"path": "own", "chart": "kept"});
    assert_eq!(
        made["spec"],
        json!({"project": "team", "source": source, "syncPolicy": {"automated": {}}})
    );
    assert_eq!(made["metadata"]["finalizers"], json!(["more", FINALIZER]));
    assert_eq!(made["metadata"]["namespace"], "argocd");
}

fn rolling(elements: &str, steps: &str) -> Result<Vec<Value>, Error> {
    expanded(&format!(
        "generators: [{{list: {{elements: [{elements}]}}}}],
        strategy: {{type: RollingSync, rollingSync: {{steps: [{steps}]}}}},
        template: {{metadata: {{name: '{{{{env}}}}-{{{{cluster}}}}', labels: {{env: '{{{{env}}}}'}}}},
          spec: {{destination: {{name: '{{{{cluster}}}}'}}}}}}"
    ))
}

#[test]
fn steps_become_stages_of_their_clusters() {
    let step = |env, limit| {
        format!(
            "{{matchExpressions: [{{key: env, operator: In, values: [{env}]}}], maxUpdate: {limit}}}"
        )
    };
    let steps = [step("qa", "1"), step("dev", "0"), step("prod", "10%")].join(", ");
    let entries = "{env: dev, cluster: a}, {env: prod, cluster: b}, {env: prod, cluster: c}, {env: lab, cluster: a}";
    let all = rolling(entries, &steps).unwrap();
    let want = "[{name: step-2, targetCluster: {clusterNames: [a]}, approval: true},
        {name: step-3, targetCluster: {clusterNames: [b, c]}, maxConcurrency: 1}]";
    assert_eq!(all[0]["spec"]["stages"], yaml(want));
    let is_automated = |it: &Value| it["spec"]["syncPolicy"]["automated"]["enabled"] == true;
    assert_eq!(all[1..].iter().map(is_automated).collect::<Vec<_>>(), [true, true, true, false]);
    let shared = rolling("{env: dev, cluster: a}, {env: prod, cluster: a}", &steps);
    assert!(matches!(shared, Err(Error::Unsupported(_))), "{shared:?}");
}
