//! The suite of faults for all providers, through AWS's protocol.

use std::sync::Arc;

use kogge_api::nodes::InstanceState;
use kogge_provider::Provider;
use kogge_provider_suite::{Account, Change, Described, LAG, Refusal, StandIn, WORKERS, run};

use crate::{
    answers::{self, ACTIVITIES, LIST, NO_STOCK, SET_SIZE, TERMINATE, element, members},
    server::{Reply, Request, Server},
};

impl StandIn for Server {
    fn provider(&self) -> Arc<dyn Provider> {
        Arc::new(Self::provider(self))
    }

    fn group_id(&self, group: &str) -> String {
        group.to_owned()
    }

    fn instance_id(&self, number: u64) -> String {
        answers::instance_id(number)
    }
}

/// AWS lists no request without a machine.
fn group(described: &Described) -> String {
    let instances = described.instances.iter().filter_map(|(number, state)| match state {
        InstanceState::Requested => None,
        InstanceState::Running => Some(answers::instance(*number, "InService")),
        InstanceState::Deleting => Some(answers::instance(*number, "Terminating:Wait")),
    });
    let fields = element("MinSize", described.min)
        + &element("MaxSize", described.max)
        + &element("DesiredCapacity", described.size)
        + &members("Instances", instances);
    answers::group(described.name, &fields)
}

fn answer(account: &Account, request: &Request) -> Result<Reply, Refusal> {
    let name = request.get("AutoScalingGroupName");
    match request.action() {
        LIST => {
            let name = request.get("AutoScalingGroupNames.member.1");
            let groups = account.read()?;
            let groups = groups.iter().filter(|it| name.is_empty() || it.name == name);
            return Ok(answers::page(&groups.map(group).collect::<Vec<_>>(), ""));
        }
        ACTIVITIES if account.read()?.iter().any(|it| it.name == name && it.is_out_of_stock) => {
            return Ok(answers::activities(&[answers::launch(account.now(), "Failed", NO_STOCK)]));
        }
        SET_SIZE => {
            account
                .write(name, Change::SetSize(request.get("DesiredCapacity").parse().unwrap()))?;
        }
        TERMINATE => {
            let number = request.get("InstanceId").strip_prefix("i-").unwrap().parse().unwrap();
            let lowers = request.get("ShouldDecrementDesiredCapacity").parse().unwrap();
            let has = |group: &Described| group.instances.iter().any(|it| it.0 == number);
            let owner = account.truth().into_iter().find(has).map_or(WORKERS, |it| it.name);
            account.write(owner, Change::Remove { number, lowers })?;
        }
        _ => {}
    }
    Ok(answers::usual(request))
}

#[tokio::test]
async fn aws_passes_the_suite() {
    let account = Account::default();
    let shared = account.clone();
    let server = Server::start(move |request| {
        let reply = match answer(&shared, request) {
            Ok(reply) => reply,
            Err(Refusal::NoAnswer) => return None,
            Err(Refusal::Throttled) => Reply::error(400, "Throttling", "Rate exceeded"),
            Err(refusal) => Reply::error(400, "ValidationError", &format!("{refusal:?}")),
        };
        Some(reply.at(shared.now()))
    });
    run(&account, &server, LAG).await.unwrap_or_else(|error| panic!("{error}"));
}
