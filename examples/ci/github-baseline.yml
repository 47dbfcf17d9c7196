# A gate for a server that has known defects. Copy it to .github/workflows/growler.yml, start your server in place of
# dynalite, and replace OWNER/growler@REF with your copy of growler's repository and a commit.
#
# To record the baseline, start the workflow by hand with `update`, and commit the file from its artifact. Until then, the
# job fails with exit code 254.
name: growler
on:
  push:
  pull_request:
  workflow_dispatch:
    inputs:
      update:
        description: Update the baseline
        type: boolean

permissions:
  contents: read

jobs:
  audit:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
      - name: Start the server
        run: npx --yes dynalite@4 --host 127.0.0.1 --port 4567 > server.log 2>&1 &

      - name: Audit the server
        uses: OWNER/growler@REF
        with:
          command: audit --endpoint http://127.0.0.1:4567 --wait 60s
          baseline: growler-baseline.json
          baseline-update: ${{ inputs.update }}
      - name: Show the server's log
        if: failure()
        run: tail -n 200 server.log
