//! The schema of a FederatedHPA. Admission adds the defaults, and checks fields against each other.

use super::{positive, segment, target};
use crate::schema::{
    Schema, anything, conditions, count, integer, label_selector, list, object, one_of, quantity,
    root, text, time,
};

pub(super) fn schema() -> Schema {
    let behavior = [
        ("scaleUp", rules("Limits of an increase. By default 4 pods or 100 % in 15 s.")),
        ("scaleDown", rules("Limits of a decrease. By default it waits for 300 s.")),
    ];
    let spec = [
        ("scaleTargetRef", target("The template to scale. It needs a scale subresource.")),
        ("minReplicas", positive("Least replicas of the template. By default 1.")),
        ("maxReplicas", positive("Most replicas of the template.")),
        ("metrics", list("Metrics. The highest result wins. By default 80 % of CPU.", metric())),
        ("behavior", object("Speed of scaling.", behavior)),
    ];
    let spec = object("The target and its metrics.", spec);
    let spec = spec.required(&["scaleTargetRef", "maxReplicas"]);
    let about = "Scales a template by the metrics of its pods on all clusters.";
    root(about, [("spec", spec), ("status", status())]).required(&["spec"])
}

fn metric() -> Schema {
    let resource = || ("name", text("Name of the resource: cpu or memory."));
    let container = ("container", text("Name of the container.").not_empty());
    let described = ("describedObject", target("The object in this namespace."));
    let named = || {
        let name = ("name", segment("Name of the metric."));
        let selector = ("selector", label_selector("Labels of the metric's series."));
        ("metric", object("The metric.", [name, selector]).required(&["name"]))
    };
    let types = ["Resource", "ContainerResource", "Pods", "Object", "External"];
    let fields = [
        ("type", one_of("Source of the metric.", &types)),
        ("resource", source("Resource usage of each pod.", [resource()])),
        ("containerResource", source("Resource usage of one container.", [resource(), container])),
        ("pods", source("A custom metric of each pod.", [named()])),
        ("object", source("A custom metric of an object, as a sum.", [named(), described])),
        ("external", source("Not supported, as in Karmada.", [named()])),
    ];
    object("A metric and its target.", fields).required(&["type"])
}

fn source<const N: usize>(about: &str, fields: [(&str, Schema); N]) -> Schema {
    let values = [
        ("type", one_of("Type of the target.", &["Utilization", "Value", "AverageValue"])),
        ("value", quantity("Target value.")),
        ("averageValue", quantity("Target value for each pod.")),
        ("averageUtilization", positive("Target usage, in percent of the requests.")),
    ];
    let required: Vec<&str> = fields.iter().map(|it| it.0).chain(["target"]).collect();
    let values = object("The value to keep.", values).required(&["type"]);
    object(about, fields).fields([("target", values)]).required(&required)
}

fn rules(about: &str) -> Schema {
    let policy = [
        ("type", one_of("Unit of the value.", &["Pods", "Percent"])),
        ("value", positive("Largest change within the period.")),
        ("periodSeconds", count("Length of the period.").range(1, 1800)),
    ];
    let policy = object("A rate limit.", policy).required(&["type", "value", "periodSeconds"]);
    let window = count("Time for which the metrics must support a change.").range(0, 3600);
    let select = "Whether the policy with the largest or the smallest change applies.";
    let fields = [
        ("stabilizationWindowSeconds", window),
        ("selectPolicy", one_of(select, &["Max", "Min", "Disabled"])),
        ("policies", list("Rate limits.", policy).at_least_one()),
        ("tolerance", quantity("Ignored deviation from the target. By default \"0.1\".")),
    ];
    object(about, fields)
}

fn status() -> Schema {
    let metric = anything("A metric as in the spec, with `current` instead of `target`.");
    let fields = [
        ("observedGeneration", integer("Generation that this status describes.")),
        ("lastScaleTime", time("Time of the last change of replicas.")),
        ("currentReplicas", count("Replicas of the template before the last decision.")),
        ("desiredReplicas", count("Replicas of the template after the last decision.")),
        ("currentMetrics", list("Last values, in the order of the spec.", metric)),
        ("conditions", conditions()),
    ];
    object("The last decision.", fields)
}
