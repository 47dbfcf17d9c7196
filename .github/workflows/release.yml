# A tag `v1.2.3` makes a release with an archive and a wheel for any Linux of each architecture, and for macOS.
# A run by hand on a branch only packages the crates and tries macOS, and publishes nothing.
name: release
on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: write

jobs:
  verify:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v6
      - run: .ci/toolchain
      - name: compare the version with the tag
        if: github.ref_type == 'tag'
        run: |
          version=$(cargo pkgid growler | sed 's/.*@//')
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "::error::the tag is $GITHUB_REF_NAME, but the version in Cargo.toml is $version"
            exit 1
          fi
      - run: cargo package --workspace --locked

  package:
    needs: verify
    if: github.ref_type == 'tag'
    strategy:
      matrix:
        include:
          - { runner: ubuntu-latest, target: x86_64-unknown-linux-musl }
          - { runner: ubuntu-24.04-arm, target: aarch64-unknown-linux-musl }
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@v6
      - run: sudo apt-get update && sudo apt-get install -y --no-install-recommends musl-tools python3-venv
      - run: rustup target add ${{ matrix.target }}
      - run: .ci/release ${{ matrix.target }}
      - name: run the default test from the archive
        run: |
          tar --extract --file target/growler-*.tar.gz --directory "$RUNNER_TEMP" --strip-components 1
          "$RUNNER_TEMP/growler" test
      - name: run the default test from the wheel
        run: |
          python3 -m venv "$RUNNER_TEMP/venv"
          "$RUNNER_TEMP/venv/bin/pip" install target/growler_harness-*.whl
          "$RUNNER_TEMP/venv/bin/growler" test
      - if: failure()
        uses: actions/upload-artifact@v7
        with: { name: "${{ matrix.target }}-runs", path: runs }
      - name: make the release, unless another job has
        run: gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes || gh release view "$GITHUB_REF_NAME"
        env:
          GH_TOKEN: ${{ github.token }}
      - run: gh release upload "$GITHUB_REF_NAME" target/growler-*.tar.gz target/growler_harness-*.whl target/growler*.sha256
        env:
          GH_TOKEN: ${{ github.token }}

  # No job waits for this one, so a failure here costs only the packages for macOS.
  macos:
    needs: verify
    runs-on: macos-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v6
      - run: .ci/release aarch64-apple-darwin
      - name: install the wheel
        run: |
          python3 -m venv "$RUNNER_TEMP/venv"
          "$RUNNER_TEMP/venv/bin/pip" install target/growler_harness-*.whl
          echo "$RUNNER_TEMP/venv/bin" >> "$GITHUB_PATH"
      - run: growler doctor
      - run: growler test
      - run: growler check runs/latest
      - if: failure()
        uses: actions/upload-artifact@v7
        with: { name: macos-runs, path: runs }
      - name: publish
        if: github.ref_type == 'tag'
        run: |
          gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes || gh release view "$GITHUB_REF_NAME"
          gh release upload "$GITHUB_REF_NAME" target/growler-*.tar.gz target/growler_harness-*.whl target/growler*.sha256
        env:
          GH_TOKEN: ${{ github.token }}
