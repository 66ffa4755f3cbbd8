//! Finds the machines that a group launches, from its overrides, its launch template or its launch
//! configuration.

use kogge_model::text;
use kogge_provider::{Error, ErrorKind};

use crate::{
    catalog::Catalog,
    group::number,
    wire::{InstanceType, Launch, Requirements, ScalingGroup},
};

/// AWS allows 40 overrides by default.
const MAX_OVERRIDES: usize = 200;

/// The properties that a new instance has at least.
#[derive(Clone, Default)]
pub(crate) struct Machine {
    pub instance_type: Option<String>,
    pub arch: Option<&'static str>,
    pub cpus: u32,
    pub memory_mib: u32,
    /// GPUs of NVIDIA.
    pub gpus: u32,
}

pub(crate) async fn find(
    catalog: &mut Catalog<'_>,
    listed: &ScalingGroup,
    warnings: &mut Vec<String>,
) -> Result<Machine, Error> {
    let mut machines = Vec::new();
    let mut unknown = Vec::new();
    for launch in launches(catalog, listed).await? {
        match (launch.instance_type.as_str(), &launch.instance_requirements) {
            ("", Some(requirements)) => machines.push(Machine::required(requirements)?),
            ("", None) => return Err(invalid("its launch template has no instance type; add one")),
            (name, _) => match catalog.instance_type(name).await {
                Ok(found) => machines.push(Machine::of_type(&found)),
                Err(error) if is_wrong_setting(&error) => unknown.push((launch, error)),
                Err(error) => return Err(error),
            },
        }
    }
    let Some(smallest) = machines.iter().cloned().reduce(Machine::smaller) else {
        let causes = text::list(unknown.iter().map(|(_, cause)| cause), 1);
        return Err(invalid(&format!("{causes}; correct the group's instance types")));
    };
    if !unknown.is_empty() {
        let names = text::list(unknown.iter().map(|(launch, _)| &launch.instance_type), 5);
        warnings.push(format!("AWS does not describe the instance types {names}; remove them"));
    }
    if machines.iter().any(|it| !smallest.is_like(it)) {
        let warning = "the instance types differ in size or architecture, and kogge plans the \
                       first node as the smallest; use equal types";
        warnings.push(warning.to_owned());
    }
    Ok(smallest)
}

async fn launches(catalog: &mut Catalog<'_>, listed: &ScalingGroup) -> Result<Vec<Launch>, Error> {
    let overrides = listed.overrides().iter().map(|entry| Launch {
        instance_type: entry.instance_type.clone(),
        instance_requirements: entry.instance_requirements.clone(),
    });
    let overrides =
        overrides.filter(|it| !it.instance_type.is_empty() || it.instance_requirements.is_some());
    let overrides: Vec<Launch> = overrides.collect();
    if overrides.len() > MAX_OVERRIDES {
        return Err(invalid(&format!("it has more than {MAX_OVERRIDES} overrides; use fewer")));
    } else if !overrides.is_empty() {
        return Ok(overrides);
    }
    let mixed = &listed.mixed_instances_policy.launch_template.launch_template_specification;
    let templates = [mixed, &listed.launch_template];
    let template = templates.into_iter().find(|it| !it.id.is_empty() || !it.name.is_empty());
    let launch = match (template, listed.launch_configuration_name.as_str()) {
        (Some(template), _) => catalog.template(template).await,
        (None, "") => return Err(invalid("it has no launch template; give it one")),
        (None, name) => catalog.configuration(name).await,
    };
    match launch {
        Err(error) if is_wrong_setting(&error) => {
            Err(invalid(&format!("{error}; correct the group's launch template")))
        }
        launch => Ok(vec![launch?]),
    }
}

/// Such an error becomes Invalid, since NotFound would mean that the group itself is gone.
fn is_wrong_setting(error: &Error) -> bool {
    matches!(error.kind, ErrorKind::NotFound | ErrorKind::Invalid)
}

fn invalid(why: &str) -> Error {
    Error::new(ErrorKind::Invalid, format!("could not find the machines of the group: {why}"))
}

impl Machine {
    fn of_type(found: &InstanceType) -> Self {
        let gpus = found.gpu_info.gpus.items.iter();
        let gpus = gpus.filter(|it| it.manufacturer.eq_ignore_ascii_case("nvidia"));
        let mut architectures = found.processor_info.supported_architectures.items.iter();
        let is_arm = architectures.any(|it| it.starts_with("arm64"));
        Self {
            instance_type: Some(found.name.clone()),
            arch: Some(if is_arm { "arm64" } else { "amd64" }),
            cpus: found.v_cpu_info.default_v_cpus,
            memory_mib: found.memory_info.size_in_mi_b,
            gpus: gpus
                .map(|it| it.count.max(it.logical_gpu_count).into())
                .fold(0, u32::saturating_add),
        }
    }

    fn required(requirements: &Requirements) -> Result<Self, Error> {
        let makers = &requirements.cpu_manufacturers.items;
        let only =
            |names: &[&str]| !makers.is_empty() && makers.iter().all(|it| names.contains(&&**it));
        let arm = only(&["amazon-web-services", "apple"]).then_some("arm64");
        let gpus = match requirements.accelerator_count.min.as_str() {
            min if !min.is_empty()
                && requirements.accelerator_manufacturers.items == ["nvidia"] =>
            {
                number("AcceleratorCount", min)?
            }
            _ => 0,
        };
        Ok(Self {
            instance_type: None,
            arch: arm.or(only(&["intel", "amd"]).then_some("amd64")),
            cpus: number("VCpuCount", &requirements.v_cpu_count.min)?,
            memory_mib: number("MemoryMiB", &requirements.memory_mi_b.min)?,
            gpus,
        })
    }

    /// Keeps the name and the architecture of `self`.
    #[expect(clippy::needless_pass_by_value, reason = "the signature of `reduce`")]
    fn smaller(self, other: Self) -> Self {
        Self {
            cpus: self.cpus.min(other.cpus),
            memory_mib: self.memory_mib.min(other.memory_mib),
            gpus: self.gpus.min(other.gpus),
            ..self
        }
    }

    /// Types of one size differ by some percent of memory between generations.
    fn is_like(&self, larger: &Self) -> bool {
        (self.cpus, self.gpus, self.arch) == (larger.cpus, larger.gpus, larger.arch)
            && larger.memory_mib - larger.memory_mib / 10 <= self.memory_mib
    }
}
