# Runs the gate, `.ci/run`, on every pull request and on every push to main.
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
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v6
      # A newer clippy may have new lints.
      - run: .ci/toolchain
      # Without this, Ubuntu's AppArmor makes the tests of namespaces and disks skip.
      - run: sudo sysctl --ignore kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/run

  # The README's first command. The gate builds only the tests' profile.
  first-run:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
      - run: .ci/toolchain
      - run: cargo run --locked -- test
