#!/bin/sh
# Writes the encrypted files with sops, and sops' own decryption of each as NAME.plain.
# The keys *.agekey exist only for these tests.
set -eu
cd "$(dirname "$0")"
A=$(age-keygen -y a.agekey) B=$(age-keygen -y b.agekey) C=$(age-keygen -y c.agekey)
SOPS_AGE_KEY=$(cat a.agekey b.agekey)
export SOPS_AGE_KEY

# make NAME FLAGS... encrypts the standard input.
make() {
  name=$1
  shift
  cat >"$name"
  sops "$@" --encrypt --in-place "$name"
  sops --decrypt "$name" >"$name.plain"
}

values() {
  cat <<'END'
# A comment
password: hunter2 # inline
types: {int: 5, float: 1.5, small: 0.00001, large: 12345678.5, bool: true, none: null, empty: "", date: 2024-01-15}
texts: ["yes", "5", "a: b", "<&>", "tab\there", " padded ", "ü😀", "", "12:30"]
block: |
  first
  	second
indented: "  a\nb"
empty: {list: [], map: {}}
list:
  # before an item
  - name: a
    nested:
      - deep: |
          x
          y
      - - 1
  - # in an item
    name_unencrypted: b
map:
  # first
  open_unencrypted: c # open
  # last
END
}

secret() {
  printf 'kind: Secret\nmetadata:\n  name_x: db\nstringData:\n  # sops:enc\n  password: hunter2\n  user: admin\n'
}

values | make values.yaml --age "$A"
printf 'a: 1\n---\nb: 2\n' | make documents.yaml --age "$C,$A"
sops --decrypt --output-type json values.yaml | make values.json --age "$A"
printf '# A comment\nPASSWORD=hunter2\nLINES=a\\nb\nEMPTY=\nURL=x?a=b\n' | make values.env --age "$A"
printf 'top = 1\n\n; one\n; two\n[db]\n# the key\npassword = hunter2\nx = `a;b`\nopen_unencrypted = `c#d`\n[none]\n' |
  make values.ini --age "$A"
printf 'hunter2\377\000\n' | make values.bin --age "$A"
secret | make encrypted-regex.yaml --age "$A" --encrypted-regex '(?i)^(data|stringdata)$'
secret | make unencrypted-regex.yaml --age "$A" --unencrypted-regex '^(kind|metadata)$'
secret | make encrypted-suffix.yaml --age "$A" --encrypted-suffix Data --mac-only-encrypted
secret | make unencrypted-suffix.yaml --age "$A" --unencrypted-suffix _x
secret | make comment-regex.yaml --age "$A" --encrypted-comment-regex sops:enc

config=$(mktemp)
echo "creation_rules: [{shamir_threshold: 2, key_groups: [{age: [$A]}, {age: [$C]}, {age: [$B]}]}]" >"$config"
secret | make groups.yaml --config "$config"
echo PASSWORD=hunter2 | make groups.env --config "$config"
rm "$config"
