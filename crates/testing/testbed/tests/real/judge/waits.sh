# Runs each waiting client on the hub for each of $WORKLOADS, all at once. When one ends, runs it on
# each cluster of the workload. Prints `NAME CLIENT hub=RESULT CLUSTER=RESULT...` for each.

# With a limit of 0 the client looks once. Helm cannot, so it gets some seconds.
client() {
    local client=$1 kind=${2%/*} name=${2#*/} limit=$3
    case $client in
    rollout)
        local flag=--timeout=${limit}s
        [ "$limit" != 0 ] || flag=--watch=false
        kubectl -n "$NAMESPACE" rollout status "$2" "$flag" | tail -n 1 | grep -v '^Waiting' ;;
    wait)
        local condition=Available
        [ "$kind" != Job ] || condition=Complete
        kubectl -n "$NAMESPACE" wait "$2" --for=condition=$condition --timeout="${limit}s" ;;
    helm)
        # The chart has only the object's name, so Helm changes nothing and waits for the object.
        local version=apps/v1
        [ "$kind" != Job ] || version=batch/v1
        [ "$limit" != 0 ] || limit=15
        kubectl -n "$NAMESPACE" delete secret "sh.helm.release.v1.$name.v1" --ignore-not-found
        # Without --wait-for-jobs Helm accepts a running Job, which may fail before the next look.
        helm install "$name" probe -n "$NAMESPACE" --set "kind=$kind,version=$version" \
            --disable-openapi-validation --wait --wait-for-jobs --timeout "${limit}s" ;;
    esac >>waits.log 2>&1
}

result() { if client "$@"; then echo yes; else echo no; fi; }

compare() {
    local client=$1 workload=$2 hub clusters="" cluster kind=${2%/*}
    hub=$(result "$client" "$workload" "$LIMIT")
    for cluster in $(kubectl -n "$NAMESPACE" get resourcebinding "${workload#*/}-${kind,,}" \
        -o 'jsonpath={.spec.clusters[*].name}'); do
        clusters+=" $cluster=$(KUBECONFIG=${CLUSTERS[$cluster]} result "$client" "$workload" 0)"
    done
    # The clusters may have finished just after the limit.
    [[ $hub = yes || $clusters = *=no* ]] || hub=$(result "$client" "$workload" 20)
    echo "${workload#*/} $client hub=$hub$clusters"
}

mkdir -p probe/templates
echo '{apiVersion: v2, name: probe, version: 1.0.0}' >probe/Chart.yaml
cat >probe/templates/object.yaml <<'YAML'
apiVersion: {{ .Values.version }}
kind: {{ .Values.kind }}
metadata: {name: "{{ .Release.Name }}"}
YAML
for workload in $WORKLOADS; do
    case $workload in
    Deployment/*) clients="rollout wait helm" ;;
    Job/*) clients="wait helm" ;;
    *) clients="rollout helm" ;;
    esac
    for it in $clients; do compare "$it" "$workload" & done
done | sort
