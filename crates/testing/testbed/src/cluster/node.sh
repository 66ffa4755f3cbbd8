# Process 1 of a node, in its new namespaces and in the node's folder. `node.rs` sets the variables.
[ $$ = 1 ]
if [ $# = 0 ]; then
    # The node's cgroups become the root of its cgroup namespace.
    while read -r cgroup; do echo 0 >"$cgroup/cgroup.procs"; done <cgroups
    exec unshare --cgroup bash -eu "$0" inside
fi

in_site() { nsenter "--net=/proc/$SITE/ns/net" "$@"; }

join_network() {
    # The link of the last boot may outlive its node for a moment.
    in_site ip link delete "$LINK" 2>/dev/null || true
    ip link add eth0 address "$MAC" type veth peer name "$LINK" netns "/proc/$SITE/ns/net"
    in_site ip link set "$LINK" master br0 up
    in_site ip route replace "$PODS" via "$ADDRESS"
    [ -z "$CONTROL_PLANE" ] || in_site ip route replace "$LOAD_BALANCERS" via "$ADDRESS"
    ip link set lo up
    ip link set eth0 up
    ip address add "$ADDRESS/24" dev eth0
    ip route add default via "$GATEWAY"
    echo 1 >/proc/sys/net/ipv4/ip_forward
    echo 1 >/proc/sys/net/bridge/bridge-nf-call-iptables
}

mount_files() {
    mkdir -p var/{lib,log,tmp} log
    ln -sfn /run var/run
    mount --bind var /var
    mount -t tmpfs tmpfs /run
    mount -t proc proc /proc
    mount --bind /dev/null /dev/kmsg
    echo "$NAME" >/proc/sys/kernel/hostname
}

# The kubelet wants to set these values of the machine. It gets files that already have them.
hide_settings() {
    for folder in vm kernel fs; do mount --bind -o ro "/proc/sys/$folder" "/proc/sys/$folder"; done
    for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
        kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000 \
        "kernel/random/boot_id=$BOOT"; do
        file=$(mktemp -p /run)
        echo "${setting#*=}" >"$file"
        mount --bind "$file" "/proc/sys/${setting%=*}"
    done
}

mount_cgroups() {
    umount --recursive /sys
    mount -t sysfs -o ro sysfs /sys
    if [ -z "$HIERARCHIES" ]; then
        # A cgroup of v2 has either processes or children with controllers.
        mount -t cgroup2 cgroup2 /sys/fs/cgroup
        mkdir /sys/fs/cgroup/init
        echo 0 >/sys/fs/cgroup/init/cgroup.procs
        sed -E 's/[a-z_]+/+&/g' /sys/fs/cgroup/cgroup.controllers >/sys/fs/cgroup/cgroup.subtree_control
        return
    fi
    mount -t tmpfs tmpfs /sys/fs/cgroup
    for controllers in $HIERARCHIES; do
        mkdir "/sys/fs/cgroup/${controllers#name=}"
        mount -t cgroup -o "${controllers/name=/none,name=}" cgroup "/sys/fs/cgroup/${controllers#name=}"
    done
}

# keep PROGRAM ARGUMENT...: runs a program in the background, and again whenever it ends.
keep() {
    while :; do "$@" >>"log/$1" 2>&1 || true; sleep 1; done &
}

run_control_plane() {
    keep etcd --data-dir /var/lib/etcd --unsafe-no-fsync \
        --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379
    keep kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address "$ADDRESS" \
        --service-cluster-ip-range "$SERVICES" --allow-privileged \
        --authorization-mode Node,RBAC --enable-admission-plugins NodeRestriction \
        --client-ca-file ../ca.crt --tls-cert-file ../server.crt --tls-private-key-file ../server.key \
        --kubelet-client-certificate ../admin.crt --kubelet-client-key ../admin.key \
        --kubelet-preferred-address-types InternalIP \
        --service-account-issuer https://kubernetes.default.svc.cluster.local \
        --service-account-key-file ../sa.pub --service-account-signing-key-file ../sa.key
    wait_for_api
    keep kube-controller-manager --kubeconfig ../controllers.yaml --leader-elect=false --secure-port 0 \
        --use-service-account-credentials --root-ca-file ../ca.crt \
        --service-account-private-key-file ../sa.key --flex-volume-plugin-dir /var/lib/flex \
        --cluster-signing-cert-file ../ca.crt --cluster-signing-key-file ../ca.key
    keep kube-scheduler --kubeconfig ../scheduler.yaml --leader-elect=false --secure-port 0
}

# A program that starts before the API server backs off, and so is ready later.
wait_for_api() {
    until kubectl --kubeconfig ../kubeconfig get --raw /readyz &>/dev/null; do sleep 1; done
}

# Ends the node's programs in order, as a shutdown does. Signal -1 stays in this PID namespace.
shut_down() {
    kill -TERM -1
    for _ in $(seq 25); do kill -0 -1 2>/dev/null && sleep 0.2; done
    exit 0
}

# /proc is still the machine's, so this line has the number by which others know this process.
read -r stat </proc/self/stat
join_network
mount_files
hide_settings
mount_cgroups
mount --make-rshared /
# Pods of all clusters reach each other by their own addresses.
iptables -t nat -A POSTROUTING -s "$PODS" ! -d 10.0.0.0/12 -j MASQUERADE
trap shut_down TERM
echo "$stat" >node.pid

keep containerd --config containerd.toml
if [ -n "$CONTROL_PLANE" ]; then run_control_plane; else wait_for_api; fi
keep kubelet --config kubelet.json --kubeconfig kubelet.yaml --node-ip "$ADDRESS" \
    --node-labels "testbed.kogge.dev/control-plane=${CONTROL_PLANE:-false}"
# The values of 0 keep kube-proxy from changing the machine's settings.
keep kube-proxy --kubeconfig ../proxy.yaml --proxy-mode iptables --cluster-cidr "$CLUSTER_PODS" \
    --oom-score-adj 0 --conntrack-max-per-core 0 \
    --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0
wait
