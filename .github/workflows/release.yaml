# A tag such as v0.2.0 runs the tests, builds and signs the packages and the image, and drafts a release.
# The repository's variable REGISTRY is the host of the image's registry. For another registry than
# GitHub's, also set the variable REGISTRY_USER and the secret REGISTRY_PASSWORD.
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/test.yaml

  packages:
    needs: test
    strategy:
      matrix:
        include:
          - {arch: amd64, runner: ubuntu-24.04}
          - {arch: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    # A binary runs with the C library that it was built with, and with newer ones.
    container: rust:1.95-bookworm
    steps:
      - uses: actions/checkout@v5
      - name: Check that the tag is the version
        run: grep --fixed-strings --line-regexp "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - name: Check that the variable REGISTRY is set
        env:
          REGISTRY: ${{ vars.REGISTRY }}
        run: test -n "$REGISTRY"
      - name: Build and try the packages
        run: |
          git config --global --add safe.directory "$PWD"
          cargo xtask dist --arch ${{ matrix.arch }}
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.arch }}
          path: dist/kogge*

  image:
    needs: packages
    strategy:
      matrix:
        include:
          - {arch: amd64, runner: ubuntu-24.04}
          - {arch: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v5
        with:
          name: ${{ matrix.arch }}
          path: dist
      - uses: docker/login-action@v3
        with:
          registry: ${{ vars.REGISTRY }}
          username: ${{ vars.REGISTRY_USER || github.actor }}
          password: ${{ secrets.REGISTRY_PASSWORD || github.token }}
      - name: Build the image with the binary of the packages
        env:
          IMAGE: ${{ vars.REGISTRY }}/${{ github.repository }}
        run: |
          image=${IMAGE,,}:${GITHUB_REF_NAME#v}-${{ matrix.arch }}
          tar --extract --file dist/kogge-*.tar.gz --directory dist --strip-components=1
          docker build -f deploy/Containerfile --build-context binary=dist/bin --tag "$image" .
          docker run --rm --read-only "$image" --version
          docker push "$image"

  release:
    needs: image
    runs-on: ubuntu-24.04
    permissions:
      attestations: write
      contents: write
      # The workflow signs with its own identity, so there is no key to guard.
      id-token: write
      packages: write
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v5
        with:
          pattern: "{amd64,arm64}"
          path: dist
          merge-multiple: true
      - uses: docker/login-action@v3
        with:
          registry: ${{ vars.REGISTRY }}
          username: ${{ vars.REGISTRY_USER || github.actor }}
          password: ${{ secrets.REGISTRY_PASSWORD || github.token }}
      - uses: sigstore/cosign-installer@v3
      - name: Publish and sign one image for both processors
        id: image
        env:
          IMAGE: ${{ vars.REGISTRY }}/${{ github.repository }}
        run: |
          name=${IMAGE,,}
          image=$name:${GITHUB_REF_NAME#v}
          docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"
          digest=$(docker buildx imagetools inspect "$image" --format '{{json .Manifest}}' | jq --raw-output .digest)
          cosign sign --yes --recursive "$name@$digest"
          printf 'name=%s\ndigest=%s\n' "$name" "$digest" >> "$GITHUB_OUTPUT"
      - uses: actions/attest-build-provenance@v3
        with:
          subject-name: ${{ steps.image.outputs.name }}
          subject-digest: ${{ steps.image.outputs.digest }}
          push-to-registry: true
      - name: Sign the checksums of all files
        run: |
          helm package deploy/charts/kogge-hub deploy/charts/kogge-agent --destination dist
          (cd dist && sha256sum -- kogge* > SHA256SUMS)
          cosign sign-blob --yes --bundle dist/SHA256SUMS.bundle dist/SHA256SUMS
      - uses: actions/attest-build-provenance@v3
        id: provenance
        with:
          subject-checksums: dist/SHA256SUMS
      - name: Draft the release
        env:
          GH_TOKEN: ${{ github.token }}
          IMAGE: ${{ steps.image.outputs.name }}
          DIGEST: ${{ steps.image.outputs.digest }}
          PROVENANCE: ${{ steps.provenance.outputs.bundle-path }}
        run: |
          cp "$PROVENANCE" dist/provenance.sigstore.json
          notes="Image: $IMAGE:${GITHUB_REF_NAME#v}@$DIGEST"
          gh release create "$GITHUB_REF_NAME" --draft --generate-notes --notes "$notes" dist/*
