//! A step that deletes shows it first, and a command with a wrong name fails.

mod api;
mod approvals;
mod restarts;
mod typos;

/// Any run of white space counts as one space.
#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    let plain = text.split_whitespace().collect::<Vec<_>>().join(" ");
    for part in parts {
        assert!(plain.contains(part), "no {part:?} in:\n{text}");
    }
}

fn config_maps(namespace: &str, count: usize) -> String {
    let one = |it| {
        format!(
            "---\n{{apiVersion: v1, kind: ConfigMap, metadata: {{name: c{it}, namespace: {namespace}}}}}\n"
        )
    };
    (0..count).map(one).collect::<Vec<_>>().concat()
}

fn claim(namespace: &str) -> String {
    format!(
        "---\n{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: data, namespace: {namespace}}}, \
         spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Gi}}}}}}}}\n"
    )
}
