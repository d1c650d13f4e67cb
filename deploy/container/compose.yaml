# A development cluster: three nodes, a worker, a schema registry and the web console. docs/start/install.md describes it.
# Clients are not authenticated and jobs are not signed, so all ports are published on loopback only.
name: millrace

x-service: &service
  image: localhost/millrace
  pull_policy: never
  init: true
  restart: unless-stopped
  stop_grace_period: 1m

x-node: &node
  <<: *service
  command: [server]
  healthcheck:
    test: [CMD, millrace, topic, list, -b, "localhost:9092", --timeout, 5s]
    interval: 5s
    start_period: 30s

x-settings: &settings
  CLUSTER_ID: MkU3OEVBNTcwNTJENDM2Qk
  MILLRACE_PROCESS_ROLES: broker,controller
  MILLRACE_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093,HOST://:9094
  MILLRACE_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,HOST:PLAINTEXT
  MILLRACE_INTER_BROKER_LISTENER_NAME: PLAINTEXT
  MILLRACE_CONTROLLER_LISTENER_NAMES: CONTROLLER
  MILLRACE_CONTROLLER_QUORUM_VOTERS: 1@node-1:9093,2@node-2:9093,3@node-3:9093
  MILLRACE_LOG_DIRS: /var/lib/millrace
  MILLRACE_DEFAULT_REPLICATION_FACTOR: "3"
  MILLRACE_MIN_INSYNC_REPLICAS: "2"

services:
  node-1:
    <<: *node
    environment:
      <<: *settings
      MILLRACE_NODE_ID: "1"
      MILLRACE_ADVERTISED_LISTENERS: PLAINTEXT://node-1:9092,CONTROLLER://node-1:9093,HOST://127.0.0.1:19092
    ports: ["127.0.0.1:19092:9094"]
    volumes: ["node-1:/var/lib/millrace"]

  node-2:
    <<: *node
    environment:
      <<: *settings
      MILLRACE_NODE_ID: "2"
      MILLRACE_ADVERTISED_LISTENERS: PLAINTEXT://node-2:9092,CONTROLLER://node-2:9093,HOST://127.0.0.1:29092
    ports: ["127.0.0.1:29092:9094"]
    volumes: ["node-2:/var/lib/millrace"]

  node-3:
    <<: *node
    environment:
      <<: *settings
      MILLRACE_NODE_ID: "3"
      MILLRACE_ADVERTISED_LISTENERS: PLAINTEXT://node-3:9092,CONTROLLER://node-3:9093,HOST://127.0.0.1:39092
    ports: ["127.0.0.1:39092:9094"]
    volumes: ["node-3:/var/lib/millrace"]

  worker:
    <<: *service
    # The worker runs as root only to give each job its own user.
    user: root
    # Its first start creates the pool key. A second worker needs a copy of that file.
    entrypoint: [sh, -ec]
    command:
      - |
        cd /var/lib/millrace-worker
        [ -s pool.key ] || (umask 077; openssl rand -hex 32 >pool.key)
        exec millrace worker --override=bootstrap.servers=node-1:9092,node-2:9092,node-3:9092 \
          --override=millrace.worker.name=worker --override=millrace.worker.allow.unsigned=true \
          --override=millrace.worker.pool.key.file=/var/lib/millrace-worker/pool.key
    volumes: ["worker:/var/lib/millrace-worker"]

  registry:
    <<: *service
    command: [registry, "--listen=:8081", --allow-anonymous]
    environment:
      MILLRACE_BOOTSTRAP_SERVER: node-1:9092,node-2:9092,node-3:9092
    ports: ["127.0.0.1:8081:8081"]

  console:
    <<: *service
    # A console that does not listen on loopback requires HTTPS and a login. Its first start creates the files for both.
    entrypoint: [sh, -ec]
    command:
      - |
        cd /var/lib/millrace
        umask 077
        [ -e ca.crt ] || millrace cert ca --dir .
        [ -e console.crt ] || millrace cert web console --dir .
        [ -s password ] || openssl rand -hex 16 >password
        exec millrace console --listen :9646 --public-url https://localhost:9646 \
          --http-cert console.crt --http-key console.key --password-file password
    environment:
      MILLRACE_BOOTSTRAP_SERVER: node-1:9092,node-2:9092,node-3:9092
      MILLRACE_SCHEMA_REGISTRY: http://registry:8081
    ports: ["127.0.0.1:9646:9646"]
    volumes: ["console:/var/lib/millrace"]

volumes:
  node-1:
  node-2:
  node-3:
  worker:
  console:
