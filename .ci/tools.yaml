# The programs of `cargo xtask ci`, for .ci/run and the workflows.
name: lints
channels: [conda-forge]
dependencies:
  - actionlint=1.7.12
  - cargo-deny=0.19.0
  - cargo-machete=0.9.1
  - mdbook=0.5.2
  - shellcheck=0.11.0
