#!/bin/sh
# Makes the files of this directory with gpg, ssh-keygen and git: for each case the public key, and
# a signed commit of the empty tree. The private keys are deleted afterwards.
set -eu
out=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
export GNUPGHOME="$work/gnupg" GIT_CONFIG_GLOBAL=/dev/null
trap 'gpgconf --kill gpg-agent; rm -rf "$work"' EXIT
mkdir -m 700 "$GNUPGHOME"
# The tests verify in February 2026.
printf 'batch\nquiet\npinentry-mode loopback\npassphrase-file /dev/null\n' > "$GNUPGHOME/gpg.conf"
printf 'faked-system-time 20260101T000000!\n' >> "$GNUPGHOME/gpg.conf"
cd "$work"
git init -q .
git config user.name Author
git config user.email author@example.com

commit() { # NAME KEY
    git cat-file commit "$(git commit-tree -S"$2" -m "$1" "$(git write-tree)")" > "$out/$1.commit"
}
key() { # NAME ALGORITHM USAGE LIFETIME
    gpg --quick-generate-key "$1 <$1@example.com>" "$2" "$3" "$4"
    key=$(gpg --with-colons --list-keys "<$1@example.com>" | grep -m1 ^fpr | cut -d: -f10)
}
finish() { # NAME
    commit "$1" "$key"
    gpg --export --armor "$key" > "$out/$1.asc"
}

for algorithm in rsa2048 nistp256 nistp384 nistp521 ed25519; do
    key $algorithm $algorithm sign never && finish $algorithm
done
git tag -u "$key" -m v1.0.0 v1.0.0 "$(git hash-object -t commit "$out/ed25519.commit")"
git cat-file tag v1.0.0 > "$out/ed25519.tag"
key expired ed25519 sign 7d && finish expired
key subkey ed25519 cert never && gpg --quick-add-key "$key" ed25519 sign 1y && finish subkey
printf 'key 1\nrevkey\ny\n0\n\ny\nsave\n' | gpg --command-fd 0 --edit-key "$key" 2> /dev/null
gpg --export --armor "$key" > "$out/subkey-revoked.asc"
key revoked ed25519 sign never && commit revoked "$key"
sed 's/^:-/-/' "$GNUPGHOME/openpgp-revocs.d/$key.rev" | gpg --import
gpg --export --armor "$key" > "$out/revoked.asc"
key nameless ed25519 sign never && commit nameless "$key"
gpg --quick-add-uid "$key" other && gpg --quick-revoke-uid "$key" 'nameless <nameless@example.com>'
gpg --export --armor --export-filter keep-uid='uid=~nameless' "$key" > "$out/nameless.asc"
key options ed25519 sign never && gpg --export --armor "$key" > "$out/options.asc"
with() { # NAME OPTION...
    name=$1 && shift
    cp "$GNUPGHOME/gpg.conf" gpg.conf && printf '%s\n' "$@" >> "$GNUPGHOME/gpg.conf"
    commit "$name" "$key" && mv gpg.conf "$GNUPGHOME"
}
with backdated 'faked-system-time 20251201T000000!' ignore-time-conflict
with limited 'default-sig-expire 7d' 'comment a header'
with notation 'sig-notation !limit@example.com=1'
with text textmode
key other-hash nistp256 sign never && gpg --export --armor "$key" > "$out/other-hash.asc"
with other-hash 'digest-algo SHA512'
key sha1 rsa2048 sign never && echo 'digest-algo SHA1' >> "$GNUPGHOME/gpg.conf" && finish sha1

git config gpg.format ssh
for kind in ed25519-256 rsa-2048 ecdsa-256 ecdsa-384; do
    ssh-keygen -q -t "${kind%-*}" -b "${kind#*-}" -N '' -C author@example.com -f "$kind"
    commit "ssh-$kind" "$work/$kind"
    cp "$kind.pub" "$out/ssh-$kind.sshpub"
done
