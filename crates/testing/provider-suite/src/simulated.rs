//! The provider of an [`Account`] without a protocol in between.

use std::sync::Arc;

use async_trait::async_trait;
use kogge_api::nodes::{InstanceState, NodeTemplate};
use kogge_provider::{Error, ErrorKind, Group, Listing, Provider};

use crate::{Account, Change, Described, Refusal, StandIn};

#[derive(Clone)]
pub struct Simulated {
    pub account: Account,
    /// Whether requests without a machine are listed, and can be removed by their id.
    pub lists_requests: bool,
}

const PREFIX: &str = "account://";

impl Simulated {
    fn group(&self, described: &Described) -> Group {
        let is_listed = |it: &&(u64, _)| self.lists_requests || it.1 != InstanceState::Requested;
        let instances = described.instances.iter().filter(is_listed);
        let capacity = [("cpu", "4"), ("memory", "16Gi")].map(|it| (it.0.into(), it.1.into()));
        let shortage = Error::new(ErrorKind::OutOfStock, "the provider has no more machines");
        Group {
            id: described.name.to_owned(),
            min: described.min,
            max: described.max,
            size: described.size,
            template: NodeTemplate { capacity: capacity.into(), ..NodeTemplate::default() },
            instances: instances
                .map(|(number, state)| (self.instance_id(*number), *state))
                .collect(),
            shortage: described.is_out_of_stock.then_some(shortage),
            ..Group::default()
        }
    }
}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Self {
        let kind = match refusal {
            Refusal::Throttled => ErrorKind::Throttled,
            Refusal::NoAnswer | Refusal::Conflict => ErrorKind::Unavailable,
            Refusal::NoSuchGroup => ErrorKind::NotFound,
            Refusal::OutOfBounds => ErrorKind::Refused,
        };
        Self::new(kind, format!("{refusal:?}"))
    }
}

#[async_trait]
impl Provider for Simulated {
    fn name(&self) -> &'static str {
        "account"
    }

    async fn list(&self) -> Result<Listing, Error> {
        let groups = self.account.read()?;
        Ok(groups.iter().map(|group| (group.name.to_owned(), Ok(self.group(group)))).collect())
    }

    async fn set_size(&self, group: &Group, size: u32) -> Result<(), Error> {
        Ok(self.account.write(&group.id, Change::SetSize(size))?)
    }

    async fn remove(&self, group: &Group, instance: &str, size: u32) -> Result<(), Error> {
        let number = instance.strip_prefix(PREFIX).and_then(|number| number.parse().ok());
        let number = number.ok_or_else(|| Error::new(ErrorKind::Invalid, "no such instance"))?;
        Ok(self.account.write(&group.id, Change::Remove { number, lowers: size < group.size })?)
    }
}

impl StandIn for Simulated {
    fn provider(&self) -> Arc<dyn Provider> {
        Arc::new(self.clone())
    }

    fn group_id(&self, group: &str) -> String {
        group.to_owned()
    }

    fn instance_id(&self, number: u64) -> String {
        format!("{PREFIX}{number}")
    }
}
