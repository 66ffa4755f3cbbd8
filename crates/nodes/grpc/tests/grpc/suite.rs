//! The suite of faults, with a server in front of its account.

use std::sync::Arc;

use kogge_api::nodes::InstanceState;
use kogge_provider::Provider;
use kogge_provider_suite::{
    Account, Change, Described, LAG, Refusal, Scene, StandIn, WORKERS, run,
};
use tonic::Code;

use crate::{
    protobuf::{Message, bounds, failed_instance, instance, list, message},
    server::{Reply, Server, usual},
};

impl StandIn for Server {
    fn provider(&self) -> Arc<dyn Provider> {
        Arc::new(Server::provider(self, ""))
    }

    fn group_id(&self, group: &str) -> String {
        group.to_owned()
    }

    fn instance_id(&self, number: u64) -> String {
        format!("cloud://{number}")
    }
}

/// Each call reads the account itself, so the size and the instances may be of different ages.
fn answer(account: &Account, method: &str, request: &Message) -> Result<Reply, Refusal> {
    let group = || {
        let found = account.read()?.into_iter().find(|it| it.name == request.text(1));
        found.ok_or(Refusal::NoSuchGroup)
    };
    let write = |change| account.write(request.text(2), change).map(|()| message());
    Ok(Reply::Answer(match method {
        "NodeGroups" => {
            list(account.read()?.iter().map(|it| bounds(it.name, it.min.into(), it.max.into())))
        }
        "NodeGroupTargetSize" => message().int(1, group()?.size.into()),
        "NodeGroupNodes" => instances(&group()?),
        "NodeGroupIncreaseSize" | "NodeGroupDecreaseTargetSize" => {
            let delta: i32 = request.number(1).try_into().unwrap();
            assert_eq!(delta.signum(), if method.contains("Increase") { 1 } else { -1 });
            write(Change::Add(delta))?
        }
        // This server finds a machine by the name of its Node. A missing Node is named by its id.
        "NodeGroupDeleteNodes" => {
            let node = request.get(1);
            let has_node = request.get(1).get(4).0.is_empty();
            let name = node.text(2);
            let name = if has_node { name } else { name.strip_prefix("cloud://").unwrap() };
            write(Change::Remove { number: name.parse().unwrap(), lowers: true })?
        }
        _ => return Ok(usual(method, request)),
    }))
}

fn instances(group: &Described) -> Message {
    list(group.instances.iter().map(|(number, state)| {
        let id = format!("cloud://{number}");
        match state {
            InstanceState::Requested if group.is_out_of_stock => failed_instance(&id, 1, "No", ""),
            InstanceState::Requested => instance(&id, 2),
            InstanceState::Running => instance(&id, 1),
            InstanceState::Deleting => instance(&id, 3),
        }
    }))
}

async fn start() -> (Account, Server) {
    let account = Account::default();
    let shared = account.clone();
    let handler = move |method: &str, request: &Message| {
        answer(&shared, method, request).unwrap_or_else(|refusal| match refusal {
            Refusal::Throttled => Reply::Status(Code::ResourceExhausted, "slow down"),
            Refusal::NoAnswer => Reply::Reset,
            _ => Reply::Status(Code::Unknown, "refused"),
        })
    };
    (account, Server::start(handler).await)
}

#[tokio::test]
async fn grpc_passes_the_suite() {
    let (account, server) = start().await;
    run(&account, &server, LAG).await.unwrap_or_else(|error| panic!("{error}"));
}

#[tokio::test]
async fn node_is_replaced_at_the_minimum_size() {
    let (account, server) = start().await;
    let mut scene = Scene::start(&account, &server, LAG).await;
    for (by, numbers) in [(-2, &[1, 2][..]), (0, &[3])] {
        let drained = numbers.iter().map(|number| scene.drain(*number)).collect();
        scene.resize(by, drained);
        for _ in 0..6 {
            scene.round(false).await;
        }
    }
    let workers = account.truth().into_iter().find(|it| it.name == WORKERS).unwrap();
    assert_eq!((workers.size, workers.instances), (1, vec![(4, InstanceState::Running)]));
}
