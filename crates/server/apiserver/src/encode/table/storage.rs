//! The storage group.

use kogge_model::{
    object::{items, text},
    well_known::DEFAULT_STORAGE_CLASS,
};
use serde_json::Value;

use super::{
    AGE, NAME, Printer,
    age::age,
    cells::{UNSET, plain},
    integer, string,
};

pub fn printer(kind: &str) -> Option<&'static Printer> {
    Some(match kind {
        "StorageClass" => &CLASS,
        "CSIDriver" => &DRIVER,
        "CSINode" => &NODE,
        "VolumeAttachment" => &ATTACHMENT,
        "VolumeAttributesClass" => &ATTRIBUTES,
        _ => return None,
    })
}

static CLASS: Printer = Printer {
    columns: &[
        NAME,
        string("Provisioner"),
        string("ReclaimPolicy"),
        string("VolumeBindingMode"),
        string("AllowVolumeExpansion"),
        AGE,
    ],
    cells: |object, now| {
        let marks = &object["metadata"]["annotations"];
        let is_default =
            [DEFAULT_STORAGE_CLASS, "storageclass.beta.kubernetes.io/is-default-class"]
                .iter()
                .any(|it| marks[*it] == "true");
        let suffix = if is_default { " (default)" } else { "" };
        vec![
            format!("{}{suffix}", text(&object["metadata"], "name")).into(),
            text(object, "provisioner").into(),
            plain(&object["reclaimPolicy"], "Delete").into(),
            plain(&object["volumeBindingMode"], "Immediate").into(),
            (object["allowVolumeExpansion"] == true).into(),
            age(object, now),
        ]
    },
};

static DRIVER: Printer = Printer {
    columns: &[
        ("AttachRequired", "boolean", 0),
        ("PodInfoOnMount", "boolean", 0),
        ("StorageCapacity", "boolean", 0),
        string("TokenRequests"),
        ("RequiresRepublish", "boolean", 0),
        string("Modes"),
        AGE,
    ],
    cells: |object, now| {
        let spec = &object["spec"];
        let tokens: Vec<&str> =
            items(spec, "tokenRequests").iter().map(|it| text(it, "audience")).collect();
        let tokens = if tokens.is_empty() { UNSET.to_owned() } else { tokens.join(",") };
        let modes: Vec<String> =
            items(spec, "volumeLifecycleModes").iter().map(|it| plain(it, "")).collect();
        vec![
            (spec["attachRequired"] != false).into(),
            (spec["podInfoOnMount"] == true).into(),
            (spec["storageCapacity"] == true).into(),
            tokens.into(),
            (spec["requiresRepublish"] == true).into(),
            if modes.is_empty() { "<none>".into() } else { modes.join(",").into() },
            age(object, now),
        ]
    },
};

static NODE: Printer = Printer {
    columns: &[integer("Drivers"), AGE],
    cells: |object, now| vec![items(&object["spec"], "drivers").len().into(), age(object, now)],
};

static ATTACHMENT: Printer = Printer {
    columns: &[string("Attacher"), string("PV"), string("Node"), ("Attached", "boolean", 0), AGE],
    cells: |object, now| {
        let spec = &object["spec"];
        vec![
            text(spec, "attacher").into(),
            text(&spec["source"], "persistentVolumeName").into(),
            text(spec, "nodeName").into(),
            (object["status"]["attached"] == true).into(),
            age(object, now),
        ]
    },
};

static ATTRIBUTES: Printer = Printer {
    columns: &[string("DriverName"), AGE],
    cells: |object, now| vec![Value::from(text(object, "driverName")), age(object, now)],
};
