#!/bin/sh
# Usage: make.sh KOGGE. Writes data.tar.gz with the binary of the first release.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
dir=$(mktemp -d)
"$1" hub --port 0 --data-dir "$dir/data" > "$dir/log" 2>&1 &
hub=$!
trap 'kill $hub 2> /dev/null || true; rm -rf "$dir"' EXIT
export KUBECONFIG="$dir/data/kubeconfig"
until [ -f "$KUBECONFIG" ]; do kill -0 $hub; sleep 1; done
# The Cart needs its definition first.
kubectl apply -f "$here/objects.yaml" || kubectl apply -f "$here/objects.yaml"
kubectl get -f "$here/objects.yaml" -o json --show-managed-fields > "$dir/served.json"
kill $hub
wait $hub
# The same key and subject for a hundred years, so that the test does not expire.
ca=$dir/data/hub/pki/ca
openssl x509 -in "$ca.crt" -signkey "$ca.key" -days 36500 -out "$dir/ca.crt"
cat "$dir/ca.crt" > "$ca.crt"
tar -czf "$here/data.tar.gz" -C "$dir" --owner 65532 --group 65532 --numeric-owner data served.json
