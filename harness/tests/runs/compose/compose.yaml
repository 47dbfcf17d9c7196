# The tutorial's server, in a stack with the features that public compose files of replicated stores have.
name: mine

x-service: &service
  image: host
  restart: always

x-node: &node
  <<: *service
  depends_on:
    init: {condition: service_completed_successfully}
  healthcheck:
    test: [CMD, python3, -c, "import socket; socket.create_connection(('localhost', 8000))"]
    interval: 1s
    retries: 120

services:
  init:
    <<: *service
    restart: "no"
    command: [sh, -c, "rm -rf /n1/* /n2/*"]
    volumes: ["/usr:/usr:ro", "./data:/n1", "n2:/n2"]
  n1:
    <<: *node
    container_name: first
    command: [sh, /app/node.sh, first]
    volumes: ["/usr:/usr:ro", "./app:/app", "./data:/data"]
  n2:
    <<: *node
    command: [sh, /app/node.sh, n2]
    volumes: ["/usr:/usr:ro", "./app:/app", "n2:/data"]
  n3:
    <<: *node
    depends_on:
      n1: {condition: service_healthy}
    command: [sh, /app/node.sh, n3]
    volumes: ["/usr:/usr:ro", "./app:/app"]
  front:
    <<: *service
    command: [python3, -m, http.server, "80"]
    ports: ["8080:80"]
    volumes: ["/usr:/usr:ro"]

volumes:
  n2:
