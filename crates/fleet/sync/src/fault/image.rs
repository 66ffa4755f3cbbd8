//! The causes of a failed pull, by the runtime's message.

use kogge_model::object::text;

use super::Container;

pub struct Cause {
    /// Parts of the messages of the kubelet, containerd and CRI-O, in lower case.
    signs: &'static [&'static str],
    /// Whether the fault affects all images of the registry. The text then follows the registry's name.
    pub is_shared: bool,
    pub text: &'static str,
    pub advice: &'static str,
}

/// The first match counts. A wrong platform also ends in "not found".
static CAUSES: [Cause; 10] = [
    Cause {
        signs: &["invalidimagename"],
        is_shared: false,
        text: "has an invalid name",
        advice: "Correct the image's name.",
    },
    Cause {
        signs: &["errimageneverpull"],
        is_shared: false,
        text: "is not on the node, and imagePullPolicy is Never",
        advice: "Load the image onto the node, or change imagePullPolicy.",
    },
    Cause {
        signs: &["signaturevalidationfailed"],
        is_shared: false,
        text: "has no signature that the node accepts",
        advice: "Sign the image, or correct the node's signature policy.",
    },
    Cause {
        signs: &["no space left on device"],
        is_shared: false,
        text: "does not fit on the node's disk",
        advice: "Use a smaller image, or enlarge the disk.",
    },
    Cause {
        signs: &["toomanyrequests", "too many requests", "rate limit"],
        is_shared: true,
        text: "limits the rate of pulls",
        advice: "Pull with an account through imagePullSecrets, or use a mirror.",
    },
    Cause {
        signs: &["no match for platform", "no matching manifest", "no image found in"],
        is_shared: false,
        text: "is not built for the node's platform",
        advice: "Build the image for that platform, or select nodes by kubernetes.io/arch.",
    },
    Cause {
        signs: &["x509:", "server gave http response"],
        is_shared: true,
        text: "has no certificate that the nodes trust",
        advice: "Renew the registry's certificate, or add its CA to the nodes.",
    },
    Cause {
        signs: &[
            "no such host",
            "i/o timeout",
            "connection refused",
            "network is unreachable",
            "no route to host",
            "registryunavailable",
        ],
        is_shared: true,
        text: "is unreachable",
        advice: "Check the registry's name, and the DNS, proxy and firewall of the nodes.",
    },
    Cause {
        signs: &["unauthorized", "denied", "forbidden", "authorization failed", "no basic auth"],
        is_shared: false,
        text: "needs credentials, or its repository does not exist",
        advice: "Check the image's name, and the imagePullSecrets of the pod or its \
            ServiceAccount.",
    },
    Cause {
        signs: &["not found", "manifest unknown", "name unknown"],
        is_shared: false,
        text: "does not exist",
        advice: "Correct the tag, or push the image.",
    },
];

/// Returns the cause that a container's status or the message of an Event names.
pub fn cause(container: Container, event: &str) -> Option<&'static Cause> {
    let [reason, status] = ["/reason", "/message"].map(|it| text(container.waiting(), it));
    let messages = format!("{status} {event}").replace(text(container.spec, "/image"), "");
    let evidence = format!("{reason} {messages}").to_lowercase();
    CAUSES.iter().find(|cause| cause.signs.iter().any(|it| evidence.contains(it)))
}
