//! The suite of faults, with each group of the account as a MachineDeployment.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
};

use kogge_api::nodes::InstanceState;
use kogge_client::Client;
use kogge_cluster_api::ClusterApi;
use kogge_model::{locks::lock, object};
use kogge_provider::Provider;
use kogge_provider_suite::{Account, Change, Described, LAG, Refusal, StandIn, run};
use serde_json::{Value, json};

use crate::{
    objects::{self, MARK, annotate},
    server::{self, Answer, Call, refusal},
};

struct Management(Client);

impl StandIn for Management {
    fn provider(&self) -> Arc<dyn Provider> {
        Arc::new(ClusterApi::new(self.0.clone(), &[]).unwrap())
    }

    fn group_id(&self, group: &str) -> String {
        format!("MachineDeployment/default/{group}")
    }

    fn instance_id(&self, number: u64) -> String {
        let group =
            if number < 100 { kogge_provider_suite::WORKERS } else { kogge_provider_suite::OTHER };
        format!("test://{group}-{number}")
    }
}

fn render(plural: &str, group: &Described) -> Vec<Value> {
    let machine = |(number, state): &(u64, InstanceState)| {
        let mut it =
            objects::machine("MachineSet", group.name, &format!("{}-{number}", group.name));
        match state {
            InstanceState::Requested => it["spec"] = json!({}),
            InstanceState::Running => {}
            InstanceState::Deleting => {
                it["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z".into();
            }
        }
        if group.is_out_of_stock && *state == InstanceState::Requested {
            it["status"]["conditions"] = json!([{"type": "InfrastructureReady", "status": "False",
                "message": "InsufficientInstanceCapacity"}]);
        }
        if group.marked.contains(number) {
            annotate(&mut it, MARK, "kogge");
        }
        it
    };
    match plural {
        "machinedeployments" => {
            let mut it = objects::group("MachineDeployment", group.name, group.size);
            it["metadata"]["generation"] = group.version.into();
            it["metadata"]["resourceVersion"] = group.version.to_string().into();
            vec![it]
        }
        "machinesets" => vec![objects::set(group.name, group.name, group.size)],
        "machines" => group.instances.iter().map(machine).collect(),
        _ => Vec::new(),
    }
}

/// The answers to reads, by the request and the groups. Most cases repeat the same few states.
type Rendered = Mutex<HashMap<String, Answer>>;

fn answer(account: &Account, rendered: &Rendered, call: &Call) -> Result<Answer, Refusal> {
    if let Some(answer) = call.discover(&["v1beta2", "v1beta1"]) {
        return Ok(answer);
    }
    if call.method == "GET" {
        let groups = account.read()?;
        let read = || {
            let all: Vec<_> = groups.iter().flat_map(|it| render(&call.plural, it)).collect();
            call.read(&all, 500)
        };
        let key = format!("{} {} {groups:?}", call.path, call.selector);
        return Ok(lock(rendered).entry(key).or_insert_with(read).clone());
    }
    if call.is_scale {
        let size = object::count(&call.body, "/spec/replicas").try_into().unwrap();
        let version = object::resource_version(&call.body).parse().unwrap();
        account.write(&call.name, Change::SetSizeIf { size, version })?;
    } else {
        let (group, number) = call.name.split_once('-').unwrap();
        let number = number.parse().unwrap();
        let is_marked = object::annotation(&call.body, MARK).is_some();
        let change = match call.method.as_str() {
            "DELETE" => Change::Remove { number, lowers: false },
            _ => Change::Mark { number, is_marked },
        };
        account.write(group, change)?;
    }
    Ok((200, "{}".to_owned()))
}

#[tokio::test]
async fn cluster_api_passes_the_suite() {
    let account = Account::default();
    let shared = account.clone();
    let rendered = Rendered::default();
    let code = |refusal| match refusal {
        Refusal::Throttled => 429,
        Refusal::NoAnswer => 504,
        Refusal::NoSuchGroup => 404,
        Refusal::OutOfBounds => 422,
        Refusal::Conflict => 409,
    };
    let client = server::start(move |call| {
        answer(&shared, &rendered, call).unwrap_or_else(|it| refusal(code(it)))
    });
    run(&account, &Management(client.await), LAG).await.unwrap_or_else(|error| panic!("{error}"));
}
