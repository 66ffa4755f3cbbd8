"""Records an installation as Karmada's controllers left it: record.py KARMADA MEMBER1 MEMBER2 (kubeconfigs).

The recording is from Karmada's controller manager, scheduler, webhook and aggregated API server.
These steps give it decisions that a new placement would not repeat:

1. Join member1 (region eu, tier=gold) and member2 (region us, tier=silver) in push mode. Give
   member1 three times the nodes of member2, so that `api` is divided 3 to 1.
2. Create the ConfigMap `local` in namespace `shop` on member2, without Karmada.
3. Apply installation.yaml, and the ConfigMap `settings` again with --server-side.
4. Label member1 disks=fast. `db` stays in its group `backup`.
5. Add the policy `later` with priority 10, which selects `cache` for member1. `cache` stays.
6. Taint member2 with maintenance:NoSchedule.
"""

import json
import pathlib
import subprocess
import sys

TEMPLATES = "crd,ns,clusterrole,cm,secret,svc,deploy,sts,job,queue"
KARMADA = "clusters,cop,cpp,op,pp,rb,crb,works"


def is_recorded(it):
    metadata = it["metadata"]
    return (
        ".karmada.io/" in it["apiVersion"]
        or "karmada.io/managed" in metadata.get("labels", {})
        or metadata["name"] in ["shop", "idle", "queue-reader", "queues.example.com"]
        or (metadata.get("namespace") == "shop" and metadata["name"] != "kube-root-ca.crt")
    )


def trim(it):
    """Removes most of the status, and the values that belong to one API server."""
    metadata, status = it["metadata"], it.pop("status", {})
    for field in ["uid", "resourceVersion", "creationTimestamp", "generation", "ownerReferences"]:
        metadata.pop(field, None)
    owners = [entry for entry in metadata.pop("managedFields", []) if "subresource" not in entry]
    if ".karmada.io/" not in it["apiVersion"]:
        metadata["managedFields"] = owners
    if it["kind"].endswith("ResourceBinding"):
        it["status"] = {key: value for key, value in status.items() if "chedule" in key}
    if it["kind"] == "Cluster":
        for field in ["id", "apiEndpoint", "resourceModels"]:
            it["spec"].pop(field, None)
    if it["kind"] == "Job":
        del it["spec"]["selector"]
        for label in ["controller-uid", "batch.kubernetes.io/controller-uid"]:
            del it["spec"]["template"]["metadata"]["labels"][label]
    return it


for name, kubeconfig in zip(["karmada", "member1", "member2"], sys.argv[1:], strict=True):
    kinds = f"{TEMPLATES},{KARMADA}" if name == "karmada" else TEMPLATES
    command = ["kubectl", "--kubeconfig", kubeconfig, "get", kinds, "-A", "-o", "json", "--show-managed-fields"]
    objects = filter(is_recorded, json.loads(subprocess.check_output(command))["items"])
    lines = [json.dumps(trim(it), separators=(",", ":")) + "\n" for it in objects]
    pathlib.Path(__file__).with_name(f"{name}.jsonl").write_text("".join(lines))
