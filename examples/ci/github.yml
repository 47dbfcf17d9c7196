# A gate for GitHub Actions: copy it to .github/workflows/growler.yml in your server's repository, and
# start your server in place of dynalite. `growler/` is a checkout of growler.
name: growler
on: [push]

jobs:
  # Does this server keep its guarantees?
  server:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - run: cargo install --locked --path growler/harness
      - name: start the server, and wait until it listens
        run: |
          npx --yes dynalite@4 --host 127.0.0.1 --port 4567 > server.log 2>&1 &
          timeout 60 bash -c 'until (exec 3<>/dev/tcp/127.0.0.1/4567) 2>/dev/null; do sleep 0.2; done'
      - run: growler test --endpoint http://127.0.0.1:4567 --workload cas-register --time 30s
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: growler
          path: |
            runs/latest/index.html
            runs/latest/junit.xml
            server.log

  # The gate must be able to fail: it has to find a planted bug.
  gate:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - run: cargo install --locked --path growler/harness
      - run: growler test --workload cas-register --bug condition-ignored --faults none --time 15s && exit 1 || [ $? = 1 ]
