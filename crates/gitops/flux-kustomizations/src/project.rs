//! Stops an Application of Argo CD that its AppProject does not allow.

use kogge_api::{condition, flux::Kustomization, reason};
use kogge_argo::project::Refusal;
use kogge_flux_core::{applications::Limits, destination::Destination};
use kogge_git::RenderedObject;

use super::decide::Attempt;

/// Checks the Application itself, and those of its objects that are known.
pub(super) async fn refusal(
    to: &Destination,
    kustomization: &Kustomization,
    revision: &str,
    rendered: &[RenderedObject],
) -> Option<Attempt> {
    let objects: Vec<_> = rendered.iter().map(|it| &it.value).collect();
    let refusal = match Limits::of(&to.hub, kustomization) {
        Ok(limits) => limits?.check(to, &objects).await.err()?,
        Err(refusal) => refusal,
    };
    Some(match refusal {
        Refusal::Denied(why) => Attempt::failed(revision, reason::ACCESS_DENIED, why),
        Refusal::Unsupported(why) => Attempt::failed(revision, condition::UNSUPPORTED, why),
    })
}
