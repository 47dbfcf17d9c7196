# A gate for GitHub Actions. Copy it to .github/workflows/growler.yml, start your server in place of dynalite, and
# replace OWNER/growler@REF with your copy of growler's repository and a commit.
name: growler
on: [push, pull_request]

permissions:
  contents: read

jobs:
  server:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
      - name: Start the server
        run: npx --yes dynalite@4 --host 127.0.0.1 --port 4567 > server.log 2>&1 &

      - name: Test the server
        uses: OWNER/growler@REF
        with:
          command: >-
            test --endpoint http://127.0.0.1:4567 --wait 60s --workload cas-register --time 30s
            --rate 500 --slo 'read.healthy.p99<250ms'
      - name: Show the server's log
        if: failure()
        run: tail -n 200 server.log

      # The gate must be able to fail.
      - name: Find a planted bug
        id: planted
        continue-on-error: true
        uses: OWNER/growler@REF
        with:
          command: test --workload cas-register --bug condition-ignored --faults none --fail-fast
          upload: never
      - if: steps.planted.outputs.verdict != 'violation'
        run: echo "growler missed the planted bug" && exit 1
