//! Images that nodes cannot pull, by the cause in the runtime's message.

use kogge_model::json::text;
use kogge_sync::fault::image;

use super::fault::{self, Container, Fault};
use crate::health::events::Warnings;
use crate::health::status::{BASE, described};
use crate::kinds::{EVENT, NODE, POD};
use crate::{Cluster, Finding, Fix, Object, Rule, Snapshot};

pub const PULL: Rule = Rule {
    id: "pod-image-pull",
    title: "An image cannot be pulled",
    needs: &[POD],
    uses: &[NODE, EVENT],
    check: failed_pulls,
    ..BASE
};

fn failed_pulls(snapshot: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let warnings = Warnings::of(cluster, snapshot.now);
    let finding = |(pod, fault)| match fault {
        Fault::ImagePull(it) => Some(failed_pull(pod, it, &warnings)),
        _ => None,
    };
    fault::all(cluster, snapshot.now).filter_map(finding).collect()
}

fn failed_pull<'a>(pod: &'a Object, container: Container, warnings: &Warnings<'a>) -> Finding {
    let image = text(&container.spec["image"]);
    // During the back-off, older kubelets leave the cause out of the status.
    let prefix = format!("Failed to pull image \"{image}\"");
    let event = warnings.newest(pod, |it| text(&it["message"]).starts_with(&prefix));
    match image::cause(container, event.map_or("", |it| text(&it["message"]))) {
        Some(cause) if cause.is_shared => {
            let message = format!("Registry {} {}.", registry(image), cause.text);
            described(pod, &message).shared_cause(message).advice(cause.advice).fix(Fix::Advice)
        }
        Some(cause) => {
            described(pod, format!("Image {image} {}.", cause.text)).advice(cause.advice)
        }
        None => described(pod, format!("Image {image} cannot be pulled."))
            .advice("Read the cause in the pod's Events."),
    }
}

fn registry(image: &str) -> &str {
    let first = image.split_once('/').map(|(first, _)| first);
    first.filter(|it| it.contains(['.', ':']) || *it == "localhost").unwrap_or("docker.io")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::health::fixture::*;

    #[test]
    fn message_of_the_runtime_gives_the_cause() {
        for (message, want) in [
            (
                "code = NotFound desc = failed to resolve reference: not found",
                "IMAGE does not exist.",
            ),
            (
                "no match for platform in manifest: not found",
                "IMAGE is not built for the node's platform.",
            ),
            ("401 Unauthorized", "IMAGE needs credentials, or its repository does not exist."),
            ("429 Too Many Requests", "Registry registry.example.com limits the rate of pulls."),
            ("dial tcp: lookup: no such host", "Registry registry.example.com is unreachable."),
            ("write /var/lib/x: no space left on device", "IMAGE does not fit on the node's disk."),
            (
                "Back-off pulling image: RegistryUnavailable",
                "Registry registry.example.com is unreachable.",
            ),
            ("Back-off pulling image", "IMAGE cannot be pulled."),
        ] {
            let want = want.replace("IMAGE", "Image registry.example.com/web:2");
            check(&PULL, &[waiting("ErrImagePull", message)], &want);
        }
    }

    #[test]
    fn event_gives_the_cause_during_the_back_off() {
        let message = "Failed to pull image \"registry.example.com/web:2\": manifest unknown";
        let objects = [waiting("ImagePullBackOff", ""), warning(&pod(), "Failed", message)];
        check(&PULL, &objects, "Image registry.example.com/web:2 does not exist.");
    }

    #[test]
    fn young_pod_may_retry_a_valid_name() {
        check(&PULL, &[young(waiting("ErrImagePull", "i/o timeout"))], "");
        let want = "Image registry.example.com/web:2 has an invalid name.";
        check(&PULL, &[young(waiting("InvalidImageName", ""))], want);
    }

    #[test]
    fn refused_signature_is_a_failed_pull() {
        let want = "Image registry.example.com/web:2 has no signature that the node accepts.";
        check(&PULL, &[waiting("SignatureValidationFailed", "")], want);
    }
}
