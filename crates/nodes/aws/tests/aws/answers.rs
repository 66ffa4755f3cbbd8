//! Answers in AWS's formats, and a server that gives them for fixed groups.

use jiff::Timestamp;
use kogge_provider::{Listing, Provider as _};

use crate::server::{OWNED, Reply, Request, Server};

pub const LIST: &str = "DescribeAutoScalingGroups";
pub const ACTIVITIES: &str = "DescribeScalingActivities";
pub const TEMPLATES: &str = "DescribeLaunchTemplateVersions";
pub const TYPES: &str = "DescribeInstanceTypes";
pub const SET_SIZE: &str = "SetDesiredCapacity";
pub const TERMINATE: &str = "TerminateInstanceInAutoScalingGroup";
pub const ZONE: &str = "us-east-1a";
pub const NOW: Timestamp = Timestamp::constant(1_800_000_000, 0);

pub const NO_STOCK: &str = "We currently do not have sufficient m5.large capacity in the \
    Availability Zone you requested (us-east-1a). Our system will be working on provisioning \
    additional capacity. You can currently get m5.large capacity by choosing us-east-1b. \
    Launching EC2 instance failed.";

pub fn element(name: &str, content: impl std::fmt::Display) -> String {
    format!("<{name}>{content}</{name}>")
}

pub fn members(name: &str, items: impl IntoIterator<Item: AsRef<str>>) -> String {
    element(name, items.into_iter().map(|it| element("member", it.as_ref())).collect::<String>())
}

pub fn instance(number: u64, state: &str) -> String {
    element("InstanceId", format!("i-{number:017}"))
        + &element("AvailabilityZone", ZONE)
        + &element("LifecycleState", state)
}

pub fn instance_id(number: u64) -> String {
    format!("aws:///{ZONE}/i-{number:017}")
}

/// Returns the given tags, and the one that selects a group.
pub fn tags(tags: &[(&str, &str)]) -> String {
    let tag = |(key, value): &(&str, &str)| element("Key", key) + &element("Value", value);
    members("Tags", tags.iter().chain(&[(OWNED, "true")]).map(tag))
}

pub fn template(name: &str) -> String {
    element("LaunchTemplate", element("LaunchTemplateName", name))
}

/// Returns a group with `fields`, and with a default for each field that they lack.
pub fn group(name: &str, fields: &str) -> String {
    let defaults = [
        ("<MinSize", element("MinSize", 0)),
        ("<MaxSize", element("MaxSize", 9)),
        ("<DesiredCapacity>", element("DesiredCapacity", 0)),
        ("<AvailabilityZones", members("AvailabilityZones", [ZONE])),
        ("<Tags", tags(&[])),
        ("<Launch", template("m5.large")),
    ];
    let defaults = defaults.into_iter().filter(|it| !fields.contains(it.0)).map(|it| it.1);
    element("AutoScalingGroupName", name) + fields + &defaults.collect::<String>()
}

pub fn result(action: &str, content: &str) -> Reply {
    let result = element(&format!("{action}Result"), content);
    let metadata = element("ResponseMetadata", element("RequestId", 1));
    Reply::new(200, element(&format!("{action}Response"), result + &metadata))
}

pub fn page(groups: &[String], token: &str) -> Reply {
    let token = if token.is_empty() { String::new() } else { element("NextToken", token) };
    result(LIST, &(members("AutoScalingGroups", groups) + &token))
}

pub fn launch(time: Timestamp, status: &str, message: &str) -> String {
    element("Description", "Launching a new EC2 instance.")
        + &element("StartTime", time)
        + &element("StatusCode", status)
        + &element("StatusMessage", message)
}

pub fn activities(activities: &[String]) -> Reply {
    result(ACTIVITIES, &members("Activities", activities))
}

/// Answers all calls but the list. A launch template has the instance type of its name.
pub fn usual(request: &Request) -> Reply {
    match request.action() {
        TEMPLATES => launch_template(request.get("LaunchTemplateName")),
        TYPES => instance_type(request.get("InstanceType.1")),
        ACTIVITIES => activities(&[]),
        action => result(action, ""),
    }
}

fn launch_template(name: &str) -> Reply {
    let data = match name {
        "deleted" => {
            let code = "InvalidLaunchTemplateName.NotFoundException";
            return Reply::error(400, code, "The launch template deleted does not exist.");
        }
        "broken" => return Reply::error(500, "InternalError", "An internal error has occurred"),
        "empty" => String::new(),
        "attributes" => "<instanceRequirements><vCpuCount><min>8</min></vCpuCount><memoryMiB><min>\
            4096</min></memoryMiB><cpuManufacturerSet><item>amazon-web-services</item>\
            </cpuManufacturerSet></instanceRequirements>"
            .to_owned(),
        name => element("instanceType", name),
    };
    let item = element("item", element("launchTemplateData", data));
    Reply::new(200, element("Response", element("launchTemplateVersionSet", item)))
}

fn instance_type(name: &str) -> Reply {
    let (cpus, memory, gpu) = match name {
        "m5.large" | "m5a.large" => (2, 8192, None),
        "c5.xlarge" => (4, 7168, None),
        "g4ad.xlarge" => (4, 16384, Some("AMD")),
        _ => return Reply::error(400, "InvalidInstanceType", &format!("{name} does not exist")),
    };
    let gpu = gpu.map(|it| element("item", element("manufacturer", it) + &element("count", 1)));
    let item = element("instanceType", name)
        + &element("vCpuInfo", element("defaultVCpus", cpus))
        + &element("memoryInfo", element("sizeInMiB", memory))
        + &element("processorInfo", element("supportedArchitectures", element("item", "x86_64")))
        + &element("gpuInfo", element("gpus", gpu.unwrap_or_default()));
    Reply::new(200, element("Response", element("instanceTypeSet", element("item", item))))
}

/// Serves fixed groups. `special` may answer a request first.
pub fn serve(
    groups: Vec<String>,
    special: impl Fn(&Request) -> Option<Reply> + Send + Sync + 'static,
) -> Server {
    Server::start(move |request| {
        let fixed = || if request.action() == LIST { page(&groups, "") } else { usual(request) };
        Some(special(request).unwrap_or_else(fixed).at(NOW))
    })
}

pub async fn list(groups: Vec<String>) -> Listing {
    serve(groups, |_| None).provider().list().await.unwrap()
}

#[track_caller]
pub fn check_error<T>(
    result: Result<T, impl std::borrow::Borrow<kogge_provider::Error>>,
    kind: kogge_provider::ErrorKind,
    part: &str,
) {
    let Err(error) = result else { panic!("no error with {part:?}") };
    let error = error.borrow();
    assert!(error.kind == kind && error.to_string().contains(part), "{error:?} lacks {part:?}");
}
