#!/bin/sh
# Writes the encrypted files with sops, against moto and Vault on loopback. Each NAME.json is the
# service's own response to the request for the data key of NAME.yaml.
set -eu
cd "$(dirname "$0")"
HOME=$(mktemp -d)
export HOME AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=test AWS_EC2_METADATA_DISABLED=true
export AWS_ENDPOINT_URL=http://127.0.0.1:15000 VAULT_ADDR=http://127.0.0.1:18200 VAULT_TOKEN=test
moto_server -H 127.0.0.1 -p 15000 >/dev/null 2>&1 &
moto=$!
vault server -dev -dev-listen-address=127.0.0.1:18200 -dev-root-token-id=test >/dev/null 2>&1 &
trap 'kill $moto $!' EXIT
until curl -so /dev/null $AWS_ENDPOINT_URL && vault secrets enable -path=team/sops transit; do
  sleep 1
done

# encrypt NAME FLAGS...
encrypt() {
  name=$1
  shift
  printf 'apiVersion: v1\nkind: Secret\nmetadata: {name: db}\nstringData: {password: hunter2}\n' >"$name"
  sops "$@" --encrypted-regex '^stringData$' --encrypt --in-place "$name"
}
kms() {
  curl -fsS $AWS_ENDPOINT_URL -H "x-amz-target: TrentService.$1" -d "$2" \
    -H 'content-type: application/x-amz-json-1.1' \
    -H 'authorization: AWS4-HMAC-SHA256 Credential=test/20260101/eu-west-1/kms/aws4_request'
}
sealed() { sed -n 's/^ *\(- \)\{0,1\}enc: //p' "$1"; }

arn=$(kms CreateKey '{}' | sed 's/.*"Arn": *"\([^"]*\)".*/\1/')
encrypt kms.yaml --kms "$arn+arn:aws:iam::123456789012:role/sops" --encryption-context team:shop
kms Decrypt "{\"CiphertextBlob\": \"$(sealed kms.yaml)\", \"EncryptionContext\": {\"team\": \"shop\"}}" >kms.json
vault write -f team/sops/keys/shop >/dev/null
encrypt vault.yaml --hc-vault-transit $VAULT_ADDR/v1/team/sops/keys/shop
vault write -format=json team/sops/decrypt/shop ciphertext="$(sealed vault.yaml)" >vault.json
