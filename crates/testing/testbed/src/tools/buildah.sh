# Defines `build` and `save` for the script that follows. Runs in a mount namespace of its own.
mount -t overlay -o "lowerdir=$DEBIAN/usr:/usr" overlay /usr
# buildah writes to these folders, whatever its flags.
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /var/lib
echo '{"default": [{"type": "insecureAcceptAnything"}]}' >/run/policy.json

buildah() {
    command buildah --root "$IMAGES/layers" --runroot /run/containers --storage-driver overlay \
        --registries-conf /dev/null "$@"
}

build() {
    buildah build --signature-policy /run/policy.json --isolation chroot --pull-never --layers "$@"
}

# save IMAGE DIR: writes the manifest and the uncompressed layers to a folder.
save() {
    mkdir -p "$2"
    buildah push --quiet --signature-policy /run/policy.json --disable-compression "$1" "dir:$2"
}
