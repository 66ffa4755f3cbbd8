#!/bin/sh
# Writes the encrypted files of app/ with sops. The key test.agekey exists only for these tests.
set -eu
cd "$(dirname "$0")/app"
recipient=$(age-keygen -y ../test.agekey)

# make NAME FLAGS... encrypts the standard input.
make() {
  name=$1
  shift
  cat >"$name"
  sops --encrypt --in-place --age "$recipient" "$@" "$name"
}

manifest() {
  printf 'apiVersion: v1\nkind: %s\nmetadata:\n  name: %s\n%s\n' "$2" "$3" "$4" |
    make "$1" --encrypted-regex '^(data|stringData)$'
}

manifest secret.yaml Secret db 'stringData: {password: hunter2-db}'
manifest patch.yaml ConfigMap settings 'data: {token: hunter2-patch}'
echo TOKEN=hunter2-env | make token.env
echo 'password: hunter2-yaml' | make values.yaml
printf hunter2-file | make tls.key
