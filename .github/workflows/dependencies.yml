# Checks the licences, advisories and sources of the dependencies against deny.toml.
# It is apart from the gate, because a new advisory fails it without any change of ours.
name: dependencies
on:
  push:
    branches: [main]
  pull_request:
    paths: ["**/Cargo.toml", Cargo.lock, deny.toml]
  schedule:
    - cron: "17 5 * * 1"

permissions:
  contents: read

jobs:
  deny:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
      - run: .ci/toolchain
      - run: cargo install cargo-deny --version 0.19.0 --locked
      - run: cargo deny --locked check
