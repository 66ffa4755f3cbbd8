//! Objects of common kinds with random optional fields. Each is valid, and can replace any other
//! one of its name, since immutable fields are constant.

use serde_json::{Map, Value, json};

use super::Random;

/// One object of each kind, named after its group.
pub fn all(group: &str, random: &Random) -> Vec<Value> {
    let make: [fn(&Random) -> Value; 12] = [
        secret,
        config_map,
        service,
        headless,
        deployment,
        stateful_set,
        cron_job,
        ingress,
        autoscaler,
        account,
        budget,
        policy,
    ];
    let objects = make.iter().enumerate().map(|(at, make)| {
        let mut object = make(random);
        object["metadata"] = json!({"name": format!("{group}-{at}")});
        if random.one_in(3) {
            object["metadata"]["labels"] = json!({"tier": random.pick(&["web", "db"])});
        }
        if random.one_in(3) {
            object["metadata"]["annotations"] = json!({"note": random.pick(&["a", "b: c"])});
        }
        object
    });
    objects.collect()
}

/// Returns an object that contains each of these fields with a probability of one half.
fn some<const N: usize>(random: &Random, fields: [(&str, Value); N]) -> Value {
    let fields = fields.into_iter().filter(|_| random.one_in(2));
    Value::Object(fields.map(|(name, value)| (name.to_owned(), value)).collect())
}

fn with(mut object: Value, more: Value) -> Value {
    if let (Value::Object(object), Value::Object(more)) = (&mut object, more) {
        object.extend(more);
    }
    object
}

fn secret(random: &Random) -> Value {
    let plain = some(random, [("a", json!("x")), ("b", json!("0071")), ("c", json!("true"))]);
    let data = some(random, [("a", json!("eA==")), ("d", json!("eQ=="))]);
    let given = some(random, [("stringData", plain), ("data", data)]);
    with(json!({"apiVersion": "v1", "kind": "Secret"}), given)
}

fn config_map(random: &Random) -> Value {
    let data =
        some(random, [("a", json!("1")), ("b", json!("")), ("script.sh", json!("a\n\tb\n"))]);
    json!({"apiVersion": "v1", "kind": "ConfigMap", "data": data})
}

fn ports(random: &Random) -> Value {
    let tcp = some(random, [("targetPort", json!(5300)), ("protocol", json!("TCP"))]);
    let udp = some(random, [("targetPort", json!("dns"))]);
    let web = some(random, [("targetPort", json!(8080)), ("appProtocol", json!("http"))]);
    let mut ports = vec![
        with(json!({"name": "dns-tcp", "port": 53}), tcp),
        with(json!({"name": "dns", "port": 53, "protocol": "UDP"}), udp),
    ];
    if random.one_in(2) {
        ports.push(with(json!({"name": "web", "port": 80}), web));
    }
    ports.into()
}

fn service(random: &Random) -> Value {
    let more = some(
        random,
        [
            ("sessionAffinity", json!("ClientIP")),
            ("publishNotReadyAddresses", json!(true)),
            ("type", json!("NodePort")),
        ],
    );
    let spec = with(json!({"selector": {"app": "x"}, "ports": ports(random)}), more);
    json!({"apiVersion": "v1", "kind": "Service", "spec": spec})
}

fn headless(random: &Random) -> Value {
    let spec = json!({"clusterIP": "None", "selector": {"app": "x"}, "ports": ports(random)});
    json!({"apiVersion": "v1", "kind": "Service", "spec": spec})
}

fn container(random: &Random, name: &str) -> Value {
    let cpu = random.pick(&[json!(1), json!(0.5), json!("500m"), json!("0.25")]);
    let memory = random.pick(&[json!("1024Mi"), json!("1Gi"), json!(134_217_728)]);
    let resources = some(
        random,
        [("requests", json!({"cpu": cpu, "memory": memory})), ("limits", json!({"cpu": 2}))],
    );
    let env = json!([{"name": "LEVEL", "value": random.pick(&["info", "debug"])},
        {"name": "POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}]);
    let port = some(random, [("protocol", json!("TCP")), ("name", json!("http"))]);
    let probe = some(random, [("periodSeconds", json!(10)), ("failureThreshold", json!(5))]);
    let more = some(
        random,
        [
            ("imagePullPolicy", json!(random.pick(&["Always", "IfNotPresent"]))),
            ("resources", resources),
            ("env", env),
            ("ports", json!([with(json!({"containerPort": 8080}), port)])),
            ("readinessProbe", with(json!({"httpGet": {"port": 8080}}), probe)),
            ("command", json!(["sh", "-c", "sleep 1"])),
            ("securityContext", json!({"runAsNonRoot": false})),
            ("volumeMounts", json!([{"name": "tmp", "mountPath": "/tmp"}])),
        ],
    );
    with(json!({"name": name, "image": random.pick(&["nginx", "nginx:1.27"])}), more)
}

fn template(random: &Random) -> Value {
    let mut containers = vec![container(random, "web")];
    if random.one_in(2) {
        containers.insert(random.below(2), container(random, "sidecar"));
    }
    let volume = random.pick(&[
        json!({"emptyDir": {}}),
        json!({"emptyDir": {"medium": "Memory", "sizeLimit": "1Gi"}}),
        json!({"configMap": {"name": "x", "optional": true}}),
        json!({"secret": {"secretName": "x", "defaultMode": 256, "optional": true}}),
    ]);
    let more = some(
        random,
        [
            ("terminationGracePeriodSeconds", json!(5)),
            ("restartPolicy", json!("Always")),
            ("dnsPolicy", json!("Default")),
            ("nodeSelector", json!({"disk": "ssd"})),
            ("tolerations", json!([{"key": "a", "operator": "Exists"}])),
            ("serviceAccountName", json!("default")),
        ],
    );
    let volumes = json!([with(json!({"name": "tmp"}), volume)]);
    let spec = with(json!({"containers": containers, "volumes": volumes}), more);
    json!({"metadata": {"labels": {"app": "x"}}, "spec": spec})
}

fn deployment(random: &Random) -> Value {
    let surge = some(random, [("maxSurge", json!(1)), ("maxUnavailable", json!("25%"))]);
    let rolling = json!({"type": "RollingUpdate", "rollingUpdate": surge});
    let strategy = random.pick(&[rolling, json!({"type": "Recreate"})]);
    let more = some(
        random,
        [
            ("replicas", json!(random.below(3))),
            ("strategy", strategy),
            ("minReadySeconds", json!(1)),
            ("revisionHistoryLimit", json!(random.pick(&[3, 10]))),
            ("progressDeadlineSeconds", json!(300)),
        ],
    );
    let spec = json!({"selector": {"matchLabels": {"app": "x"}}, "template": template(random)});
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "spec": with(spec, more)})
}

fn stateful_set(random: &Random) -> Value {
    let more = some(
        random,
        [
            ("replicas", json!(random.below(2))),
            ("updateStrategy", json!({"rollingUpdate": {"partition": 1}})),
        ],
    );
    let claim = json!({"metadata": {"name": "data"}, "spec": {"accessModes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": "1Gi"}}}});
    let mut template = template(random);
    template["spec"]["containers"][0]["volumeMounts"] =
        json!([{"name": "data", "mountPath": "/data"}]);
    let spec = json!({"selector": {"matchLabels": {"app": "x"}}, "serviceName": "x",
        "template": template, "volumeClaimTemplates": [claim]});
    json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "spec": with(spec, more)})
}

fn cron_job(random: &Random) -> Value {
    let mut template = template(random);
    template["spec"]["restartPolicy"] = json!("Never");
    let more = some(random, [("suspend", json!(false)), ("concurrencyPolicy", json!("Forbid"))]);
    let job = some(random, [("backoffLimit", json!(2)), ("parallelism", json!(1))]);
    let spec = json!({"schedule": random.pick(&["0 0 1 1 *", "5 4 1 1 *"]),
        "jobTemplate": {"spec": with(json!({"template": template}), job)}});
    json!({"apiVersion": "batch/v1", "kind": "CronJob", "spec": with(spec, more)})
}

fn ingress(random: &Random) -> Value {
    let backend = json!({"service": {"name": "x", "port": {"number": 80}}});
    let path =
        json!({"path": random.pick(&["/", "/api"]), "pathType": "Prefix", "backend": backend});
    let more = some(random, [("tls", json!([{"hosts": ["a.example"], "secretName": "tls"}]))]);
    let spec = json!({"rules": [{"host": "a.example", "http": {"paths": [path]}}]});
    json!({"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "spec": with(spec, more)})
}

fn autoscaler(random: &Random) -> Value {
    let target = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "nobody"});
    let more = some(
        random,
        [
            ("minReplicas", json!(2)),
            ("behavior", json!({"scaleDown": {"stabilizationWindowSeconds": 60}})),
        ],
    );
    let spec = with(json!({"scaleTargetRef": target, "maxReplicas": 5}), more);
    json!({"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler", "spec": spec})
}

fn account(random: &Random) -> Value {
    let more = some(
        random,
        [
            ("automountServiceAccountToken", json!(false)),
            ("imagePullSecrets", json!([{"name": "pull"}])),
        ],
    );
    with(json!({"apiVersion": "v1", "kind": "ServiceAccount"}), more)
}

fn budget(random: &Random) -> Value {
    let bound = random.pick(&[json!({"minAvailable": 1}), json!({"maxUnavailable": "50%"})]);
    let spec = with(json!({"selector": {"matchLabels": {"app": "x"}}}), bound);
    json!({"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "spec": spec})
}

fn policy(random: &Random) -> Value {
    let port = some(random, [("protocol", json!("TCP"))]);
    let rule = json!({"ports": [with(json!({"port": 80}), port)]});
    let mut spec = Map::from_iter([("podSelector".to_owned(), json!({}))]);
    if random.one_in(2) {
        spec.insert("ingress".to_owned(), json!([rule]));
    }
    json!({"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "spec": spec})
}
