//! `GET /kogge/v1/clusterautoscalers/NAME/history[?cluster=a,b]`: node counts over the last day.

use http::Response;
use kogge_api::kind::AUTOSCALER;
use kogge_apiserver::{Body, User};
use kogge_model::object;

use super::{
    Routes, listed,
    response::{Refusal, error, json_answer},
};

impl Routes {
    pub(super) fn may_read_history(&self, user: &User, name: &str) -> Result<(), Refusal> {
        self.require(user, "get", "clusterautoscalers", &AUTOSCALER.key("", name))
    }

    pub(super) fn node_history(
        &self,
        name: &str,
        query: Option<&str>,
    ) -> Result<Response<Body>, Refusal> {
        let Some(autoscaler) = self.hub.cache.value(&AUTOSCALER.key("", name)) else {
            let message = format!("{} {name:?} not found", AUTOSCALER.qualified_plural());
            return Err(error(404, "NotFound", &message));
        };
        let named = listed(query.unwrap_or_default(), "cluster");
        let wanted = |cluster: &str| named.is_empty() || named.contains(cluster);
        let uid = object::uid(&autoscaler);
        Ok(json_answer(&self.hub.node_histories.get(uid, wanted, (self.hub.now)())))
    }
}
