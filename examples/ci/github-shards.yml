# A suite on three runners, with one verdict: make `merge` the required check. Replace OWNER/growler@REF with your copy of
# growler's repository and a commit. growler.toml is your suite, such as examples/suites/endpoint.toml.
name: growler suite
on:
  workflow_dispatch:
  pull_request:

permissions:
  contents: read

jobs:
  # Fills the cache, so that the shards do not each build growler. Not needed with the input `package`.
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: OWNER/growler@REF
        with:
          command: install

  shard:
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3]
    steps:
      - uses: actions/checkout@v6
      - name: Start the server
        run: npx --yes dynalite@4 --host 127.0.0.1 --port 4567 > server.log 2>&1 &
      - uses: OWNER/growler@REF
        with:
          command: suite growler.toml --shard ${{ matrix.shard }}/${{ strategy.job-total }}
          # A re-run adds an artifact instead of replacing one, and the merge counts the more severe result.
          artifact: shard-${{ matrix.shard }}-attempt-${{ github.run_attempt }}

  merge:
    needs: shard
    # Also after a failure or cancellation: GitHub counts a skipped job as a passing check.
    if: always()
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: shard-*
          path: shards
      - uses: OWNER/growler@REF
        with:
          command: merge shards
          upload: always
      # A shard whose upload failed must not be represented by an earlier attempt's artifact.
      - if: needs.shard.result != 'success'
        run: echo "a shard's job failed" && exit 1
