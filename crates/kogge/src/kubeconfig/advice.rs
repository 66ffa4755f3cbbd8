//! Finds out after a failure whether the kubeconfig or its context is the cause.

use std::{sync::OnceLock, time::Duration};

use kogge_api::kind::CLUSTER;
use kogge_client::kubeconfig_files::Loaded;
use tokio::time::timeout;

const TIMEOUT: Duration = Duration::from_secs(3);

/// The kubeconfig of this process, its context, and whether that may lead to a single cluster.
static USED: OnceLock<(Loaded, Option<String>, bool)> = OnceLock::new();

pub(super) fn record(kubeconfig: &Loaded, context: Option<&str>, may_be_cluster: bool) {
    USED.get_or_init(|| (kubeconfig.clone(), context.map(str::to_owned), may_be_cluster));
}

/// Asks the server once more. Returns a line if it does not answer, or is no hub.
pub async fn after(error: &str) -> Option<String> {
    let (kubeconfig, context, may_be_cluster) = USED.get()?;
    let context = kubeconfig.context(context.as_deref()).ok()?;
    let server = kubeconfig.server(Some(context)).ok()?;
    let client = timeout(TIMEOUT, kubeconfig.client(Some(context))).await.ok()?.ok()?;
    // The user's part of the address may be a password.
    let server = server.rsplit_once('@').map_or(&*server, |(_, host)| host);
    let used = format!(
        "The kubeconfig is {kubeconfig}, its context is {context}, and its server is {server}."
    );
    match timeout(TIMEOUT, client.raw(&format!("/apis/{}", CLUSTER.api_version()))).await {
        Ok(Err(found)) if found.is_not_found() && !may_be_cluster => Some(format!(
            "{used} That is a single cluster; use the fleet's context, with --context."
        )),
        Ok(Err(found)) if found.is_unreachable() || found.is_unauthorized() => {
            Some(used + fix(kubeconfig))
        }
        Err(_) if error.contains("reached") || error.contains("answer") => {
            Some(used + fix(kubeconfig))
        }
        _ => None,
    }
}

fn fix(kubeconfig: &Loaded) -> &'static str {
    let of_up = crate::data_dir::default().map(|it| it.join("kubeconfig"));
    if of_up.is_ok_and(|it| it.to_string_lossy() == kubeconfig.to_string()) {
        " Start that fleet with: kogge up, or select another one with --kubeconfig."
    } else {
        ""
    }
}
