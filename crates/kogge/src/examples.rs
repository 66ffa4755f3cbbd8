//! The examples at the end of each `--help`. A test parses all of them with the real command line.

pub const KOGGE: &str = "\
Start here:
  kogge up                        A hub and three simulated clusters on this machine
  kogge init my-project           YAML files to start from
  kogge apply -f my-project/manifests/
  kogge why deploy/web -n my-project";

pub const UP: &str = "\
Examples:
  kogge up                        A hub and three simulated clusters
  kogge up --demo                 With more workloads, to explore the console
  kogge up --members 10           Ten clusters
  kogge up --fresh                Delete the fleet of earlier runs and start again";

pub const CONSOLE: &str = "\
Examples:
  kogge console                   The fleet of the current context
  kogge console --context prod    Another fleet
  kogge console --contexts 'prod-*'
                                  Your own clusters, read-only and without a hub
  kogge console --no-browser --port 8080
                                  Only print the link, for example behind ssh -L";

pub const HUB: &str = "\
Examples:
  kogge hub                       For clients on this machine only
  kogge hub --bind-address 0.0.0.0 --name hub.example.com
                                  For other machines, which connect to hub.example.com
  kogge hub --identity hub-identity.json
                                  Replace a hub that lost its disk";

pub const AGENT: &str = "\
Examples:
  kogge agent --hub https://hub.example.com:6443 --token-file token --name eu-1
                                  First start; `kogge token create eu-1` prints the token
  kogge agent                     Later starts";

pub const TOKEN: &str = "\
Examples:
  kogge token create eu-1         Print the command that joins cluster eu-1; valid for an hour
  kogge token create eu-1 --region eu --labels env=prod
                                  The cluster joins with this region and label
  kogge token create --ttl 24h    A token for a cluster of any name, valid for a day
  kogge token create eu-1 --helm  Print only the command that installs the agent's chart
  kogge token list
  kogge token delete 0a1b2c       Clusters that joined with the token stay in the fleet";

pub const CHART: &str = "\
Examples:
  helm install kogge-hub \"$(kogge chart hub)\" --namespace=kogge --create-namespace
  kogge chart agent -o charts     Write the archive to this directory, for a chart repository";

pub const ADOPT: &str = "\
Examples:
  kogge adopt karmada --karmada-kubeconfig karmada.yaml
                                  Print the plan, change nothing
  kogge adopt karmada --karmada-kubeconfig karmada.yaml --yes
                                  Take the installation over
  kogge adopt karmada --karmada-kubeconfig karmada.yaml --cluster-kubeconfig eu-1=eu-1.yaml
                                  With a cluster in pull mode
  kogge adopt flux --cluster-kubeconfig eu-1=eu-1.yaml --cluster-kubeconfig us-1=us-1.yaml
                                  Print the plan for two clusters that run Flux";

pub const IMPORT: &str = "\
Examples:
  kogge import argocd -f applications/ > fleet.yaml
                                  Convert files, and print the report
  kogge import argocd --argocd-kubeconfig argocd.yaml --cluster in-cluster=eu-1 --chart-instances
                                  Convert the objects of a running Argo CD";

pub const INIT: &str = "\
Examples:
  kogge init                      Write to the current directory
  kogge init my-project           Write to my-project/, which is created
  kogge init --team ledger        Add a team to the fleet's repository, and ask for the details
  kogge init --team ledger --repository https://github.com/example/ledger --group sso:ledger --environments staging,production
                                  The same without questions";

pub const APPLY: &str = "\
Examples:
  kogge apply -f manifests/       Every YAML and JSON file in a directory
  kogge apply -f web.yaml -f settings.yaml
  kogge apply --dry-run -f web.yaml
                                  Check the file on the server, change nothing
  helm template web ./chart | kogge apply -n shop -f -";

pub const RENDER: &str = "\
Examples:
  kogge render apps/production                  The objects of a directory
  kogge render apps/base --target-namespace shop --images web:1.2 --substitute region=eu
                                                The same with fields of a Kustomization
  kogge render -f clusters/eu/apps.yaml --substitute-from vars.yaml --decryption-keys age.agekey
                                                The objects that this Kustomization applies
  kogge render apps/production -o json | jq -r '.items[].kind'";

pub const PLAN: &str = "\
Examples:
  kogge plan -f manifests/        The effect of applying a directory
  kogge plan --from new-prices    The effect of a pushed branch, with its deletions
  kogge plan -f manifests/ --from HEAD~1
                                  The effect of applying the directory of the previous commit
  kogge plan --from refs/pull/42/merge -o markdown
                                  A comment for a pull request
  kogge plan --lose region=eu     The workloads that would move or stop without this region";

pub const WHY: &str = "\
Examples:
  kogge why deploy/web            Where Deployment web runs, and why there
  kogge why service/web -n shop   An object in namespace shop
  kogge why hr/dns -n addons      An add-on, with its version on each cluster
  kogge why app/shop -n argocd    An Application of Argo CD, on all clusters
  kogge why cluster/eu-1          What is wrong with a cluster
  kogge why node/pool-3.eu-1      Why a node stays, came or went";

pub const GET: &str = "\
Examples:
  kogge get pvc -A                The PVCs of all clusters
  kogge get service web -n shop   One Service, with its address on each cluster
  kogge get certificates.cert-manager.io -A --clusters 'eu-*' -o yaml";

pub const EVENTS: &str = "\
Examples:
  kogge events -A --types Warning --since 12h
                                  The warnings of last night, on all clusters
  kogge events --for deploy/web -n shop
                                  The history of one object
  kogge events -A insufficient memory --cluster eu-1
                                  Events with both words";

pub const KUBECONFIG: &str = "\
Examples:
  kogge kubeconfig --output ~/.kube/config
                                  Then: kubectl --context eu-1 get pvc
  kubectl create token ada -n shop | kogge kubeconfig --token-file - --output ada.yaml
                                  A file for another user, without your credentials";

pub const GOSSIP: &str = "\
Examples:
  kogge gossip                    The fleet as the hub sees it
  kogge gossip --watch            The same, refreshed every second
  kogge gossip --from eu-1        The fleet as cluster eu-1 sees it
  kogge gossip --agent            Ask the agent on this machine; works while the hub is down";

pub const JOIN: &str = "\
Examples:
  kogge join eu-1 --cluster-kubeconfig eu-1.yaml
  kogge join eu-1 --cluster-kubeconfig ~/.kube/config --cluster-context prod-eu \\
    --region europe --labels tier=gold
  kogge join eu-1 --cluster-kubeconfig eu-1.yaml --read-only --dry-run
  kogge join --from argocd --source-kubeconfig argocd.yaml --dry-run
  kogge join --from cluster-api --source-kubeconfig mgmt.yaml -n fleet --copy-labels env,tier";

pub const DOCTOR: &str = "\
Examples:
  kogge doctor                    The connection to the hub, the hub and its clusters
  kogge doctor --hub              On the hub's machine, also before its first start
  kogge doctor --agent --data-dir /var/lib/kogge-agent --kubeconfig cluster.yaml
                                  Beside an agent, with the agent's flags
  kogge doctor -o json            For scripts";

pub const CHECK: &str = "\
Examples:
  kogge check                     All rules on the whole fleet
  kogge check health -n shop      One group of rules in one namespace
  kogge check --contexts eu,us    Contexts of your kubeconfig, without a hub
  kogge check -k overlays/prod --fail-on warning -o sarif > kogge.sarif
                                  Manifests in CI, without a hub
  kogge check resilience          The effect of losing each cluster, zone and region
  kogge check who-can get secret/db -n shop
  kogge check reach deploy/db -n shop --port 5432";

pub const UPGRADE: &str = "\
Examples:
  kogge upgrade plan              The version that fits each cluster, and its blockers
  kogge upgrade plan --to 1.38 --cluster 'eu-*'
  kogge upgrade table calendar    The built-in dates of releases";

pub const COST: &str = "\
Examples:
  kogge cost                      The monthly cost of each cluster
  kogge cost --contexts eu,us     Contexts of your kubeconfig, without a hub
  kogge cost --by workload -n shop --sample 10m
                                  The workloads of a namespace, with their use over ten minutes
  kogge cost --by namespace --prices prices.yaml -o csv";

pub const BACKUP: &str = "\
Examples:
  kogge backup create --to ~/backups
                                  The first backup of the hub and all clusters
  kogge backup create before-upgrade --cluster eu-1 --include-namespaces shop
  kogge backup location keygen backup.agekey
  kogge backup schedule nightly --schedule @daily --keep daily=7,weekly=4 \\
    --to s3://backups/fleet --credentials-file aws.ini --key-file backup.agekey
                                  Encrypted backups in S3, each night
  kogge backup volumes s3://volumes --credentials-file volumes-reader.ini \\
    --cluster-credentials keys/ --password-file volumes.password
                                  The data of volumes too, by Velero
  kogge backup drill before-upgrade
                                  Test that a backup restores";

pub const RESTORE: &str = "\
Examples:
  kogge restore monday.eu-1 --include-namespaces shop --dry-run
                                  The difference between the backup and cluster eu-1
  kogge restore monday.eu-1 --cluster eu-2 --namespace-mappings shop:shop-copy
                                  Into another cluster and namespace
  kogge restore monday --from s3://velero --kubeconfig cluster.yaml
                                  Into any cluster without a hub, also Velero's backups
  kogge restore --from s3://backups/fleet --key-file backup.agekey --data-dir /var/lib/kogge
                                  Bring a lost hub back";

pub const MIGRATE_STORE: &str = "\
Examples:
  kogge migrate-store --to etcd --etcd-servers https://a:2379 --etcd-cafile ca.crt
  kogge migrate-store --to embedded --etcd-servers https://a:2379 --etcd-cafile ca.crt";

pub const TRUST: &str = "\
Examples:
  kogge trust                     The trusted namespaces
  kogge trust flux-system
  kogge trust flux-system --revoke";

pub const REBALANCE: &str = "\
Examples:
  kogge rebalance deploy/web -n shop      Place it as a new one would be placed
  kogge rebalance --crowded               All workloads whose failed cluster is back";

pub const REPLACE: &str = "\
Examples:
  kogge replace eu-1 --cluster-kubeconfig new.yaml --dry-run
                                  The backup that it would take, and its PVCs
  kogge replace eu-1 --cluster-kubeconfig new.yaml";

pub const UNJOIN: &str = "\
Examples:
  kogge unjoin eu-1
  kogge unjoin eu-1 --force       The cluster no longer exists";

pub const ROLLOUT: &str = "\
Examples:
  kogge rollout status web        The newest changes, and the revision of each stage
  kogge rollout status web -w     Wait for the end of the rollout
  kogge rollout approve web       Begin the next stage
  kogge rollout undo web          Roll back on all clusters";

pub const DRAIN: &str = "\
Examples:
  kogge cordon eu-1               No further pods on this cluster
  kogge drain eu-1 --dry-run      The workloads that would move, and those that would stay
  kogge drain eu-1                Move them, and wait until the old replicas are gone
  kogge drain region=eu           All clusters of a region
  kogge uncordon eu-1             Bring the workloads back";

pub const FREEZE: &str = "\
Examples:
  kogge freeze env=prod --until 2027-01-04 --reason holidays
  kogge unfreeze eu-1 --for 30m   Let a fix in, and freeze again afterwards
  kogge unfreeze env=prod";

pub const FAILOVER: &str = "\
Examples:
  kogge failover status           Failed clusters, and what happens to their workloads
  kogge failover approve eu-1     Move the workloads of eu-1 to other clusters";

pub const SWITCH: &str = "\
Examples:
  kogge switch helmrelease/ledger -n ledger --dry-run
                                  The objects that its instances would take over
  kogge switch kustomization/shop -n shop
                                  Switch it, and wait for the instances";

pub const APPROVE: &str = "\
Examples:
  kogge approve cluster/eu-1 --dry-run
                                  The objects that the agent would delete
  kogge approve kustomization/app -n shop
                                  Delete the objects that left Git";

pub const IDENTITY: &str = "\
Examples:
  kogge identity export hub-identity.json
                                  Back up the hub's keys; keep the file secret
  kogge identity revoke jane.crt  End one client certificate
  kogge identity ca rotate        Begin to replace the hub's CA";

pub const RECOVERY: &str = "\
Examples:
  kogge recovery end --dry-run    The objects that each cluster would delete or change
  kogge recovery end              End the recovery after you restored the hub's objects";

pub const SIM: &str = "\
Examples:
  kogge sim fail member1          An outage on kogge up
  kogge sim recover member1
  kogge sim gossip --members 1000 --loss 0.1
                                  A fleet of 1,000 members on a network that loses 10 %
  kogge sim nodes --kubeconfig eu-1.yaml --nodes 5
                                  Add 5 simulated nodes to a real cluster";

pub const COMPLETION: &str = "\
Examples:
  source <(kogge completion bash)               For this shell only
  kogge completion bash > ~/.local/share/bash-completion/completions/kogge
  kogge completion zsh > \"${fpath[1]}/_kogge\"
  kogge completion fish > ~/.config/fish/completions/kogge.fish";

pub const MAN: &str = "\
Examples:
  kogge man ~/.local/share/man/man1             Then: man kogge-apply";

#[cfg(test)]
mod tests {
    use clap::{CommandFactory as _, Parser as _};

    use crate::cli::Cli;

    /// Returns the arguments of an example, from `kogge` on. Two spaces separate the comment.
    fn arguments(line: &str) -> Option<Vec<&str>> {
        let command = &line[line.find("kogge ").filter(|at| !line[..*at].contains('`'))?..];
        let command = command.split("  ").next()?.split([')', '>', '|']).next()?;
        Some(command.split_whitespace().map(|it| it.trim_matches('\'')).collect())
    }

    #[test]
    fn every_example_is_a_valid_command() {
        let mut root = Cli::command();
        root.build();
        let help = |it: &clap::Command| it.get_after_long_help().map(ToString::to_string);
        let texts = [&root].into_iter().chain(root.get_subcommands()).filter_map(help);
        let text = texts.collect::<Vec<_>>().join("\n").replace("\\\n    ", "");
        let examples: Vec<_> = text.lines().filter_map(arguments).collect();
        assert!(examples.len() > 40, "{examples:?}");
        for example in examples {
            if let Err(error) = Cli::try_parse_from(&example) {
                panic!("{example:?}: {error}");
            }
        }
    }
}
