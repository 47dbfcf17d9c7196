# A gate for GitLab CI: copy it into .gitlab-ci.yml, and set two variables in the project's settings.
#
#   GROWLER_IMAGE   an image that you built from growler's Containerfile
#   SERVER_IMAGE    your server, listening on port 8000
stages: [test, report]

.growler:
  image:
    name: $GROWLER_IMAGE
    entrypoint: [""]

.server:
  services:
    - name: $SERVER_IMAGE
      alias: server
  # A service is not on loopback, so growler needs credentials for it. If your server verifies them, set the real ones
  # in the project's settings, which take precedence.
  variables:
    AWS_ACCESS_KEY_ID: any
    AWS_SECRET_ACCESS_KEY: any

.report:
  after_script:
    - cp runs/latest/junit.xml junit.xml
  artifacts:
    when: always
    expire_in: 2 weeks
    paths: [runs/]
    reports:
      junit: junit.xml

growler:
  extends: [.growler, .server, .report]
  stage: test
  script:
    - growler test --endpoint http://server:8000 --allow-remote --wait 60s --workload cas-register --rate 500

# A suite on three runners. In the [defaults] of growler.toml, set endpoint = "http://server:8000", allow-remote = true
# and wait = "60s".
growler-shard:
  extends: [.growler, .server]
  stage: test
  parallel: 3
  script:
    # A directory each, because the next job unpacks all artifacts in one place.
    - growler suite growler.toml --shard "$CI_NODE_INDEX/$CI_NODE_TOTAL" --out "shards/$CI_NODE_INDEX"
  artifacts:
    when: always
    expire_in: 2 days
    paths: [shards/]

growler-merge:
  extends: [.growler, .report]
  stage: report
  when: always
  dependencies: [growler-shard]
  script:
    - growler merge shards --out runs
