# Two gateways, and a spare, in front of the tutorial's server. Each service gets the same build in another way.
name: mine

x-service: &service
  volumes: ["/usr:/usr:ro"]
  ulimits: {core: 0}
  environment: [OUTSIDE]

x-gateway: &gateway
  <<: *service
  command: [sh, /app/start.sh, /app/gateway.py, store.mine_default]
  expose: ["8000"]

services:
  store:
    <<: *service
    build: app
    command: [sh, /app/start.sh, /app/server.py, --name, store, --data, /data, --client-port, "8000", --member, store, "7000"]
  gateway1:
    <<: *gateway
    image: docker.io/library/mine-store:latest
  gateway2:
    <<: *gateway
    build: {dockerfile_inline: FROM mine-store, context: app}
    depends_on: [store]
  gateway3:
    <<: *gateway
    image: mine-store
    configs: [greeting]
    secrets: [password]
  caller:
    <<: *service
    image: host
    network_mode: bridge
    command: [python3, /caller.py]
    volumes: ["/usr:/usr:ro", "./caller.py:/caller.py:ro"]
    depends_on:
      gateway3: {condition: service_started}
      metrics: {condition: service_started, required: false}
    healthcheck: {test: [CMD, test, -e, /called], interval: 1s, retries: 300}
  metrics:
    image: none
    profiles: [extra]

configs:
  greeting: {content: "hello, "}
secrets:
  password: {environment: GREETED}
