# Runs the gate, `.ci/run`, with a job for each part, on every pull request and on every push to main.
name: gate
on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: gate-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  gate:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        part: [lints, short, checker, store, harness]
    steps:
      - uses: actions/checkout@v6
      # A newer clippy may have new lints.
      - run: .ci/toolchain
      - uses: Swatinem/rust-cache@v2
        with:
          key: ${{ matrix.part }}
          save-if: ${{ github.ref == 'refs/heads/main' }}
      # Without this, Ubuntu's AppArmor makes the tests of namespaces and disks skip.
      - run: sudo sysctl --ignore kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/run ${{ matrix.part }}

  # The README's first command, as a newcomer runs it: without a cache.
  first-run:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
      - run: .ci/toolchain
      - run: cargo run --locked -- test
