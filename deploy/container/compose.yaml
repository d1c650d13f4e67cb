# A development cluster: three nodes, a worker, a schema registry and the web console. docs/start/install.md describes it.
# Clients need TLS and a login. The first start generates all secrets, and each service mounts only its own at /keys.
name: millrace

x-service: &service
  image: localhost/millrace
  pull_policy: never
  init: true
  restart: unless-stopped
  stop_grace_period: 1m

x-node: &node
  <<: *service
  depends_on: {setup: {condition: service_completed_successfully}}
  command: [server, --config, /keys/server.properties]
  healthcheck:
    test: [CMD, millrace, topic, list, -b, "localhost:9095", --timeout, 5s,
           --ca, /keys/ca.crt, --cert, /keys/node.crt, --key, /keys/node.key]
    interval: 5s
    start_period: 30s

x-client: &client
  <<: *service
  depends_on: {admin: {condition: service_healthy}}

x-connection: &connection
  MILLRACE_BOOTSTRAP_SERVER: node-1:9092,node-2:9092,node-3:9092
  MILLRACE_CA: /keys/ca.crt

x-settings: &settings
  CLUSTER_ID: MkU3OEVBNTcwNTJENDM2Qk
  MILLRACE_PROCESS_ROLES: broker,controller
  MILLRACE_LISTENERS: CLIENT://:9092,CONTROLLER://:9093,HOST://:9094,INTERNAL://:9095
  MILLRACE_LISTENER_SECURITY_PROTOCOL_MAP: CLIENT:SASL_SSL,CONTROLLER:SSL,HOST:SASL_SSL,INTERNAL:SSL
  MILLRACE_INTER_BROKER_LISTENER_NAME: INTERNAL
  MILLRACE_CONTROLLER_LISTENER_NAMES: CONTROLLER
  MILLRACE_CONTROLLER_QUORUM_VOTERS: 1@node-1:9093,2@node-2:9093,3@node-3:9093
  MILLRACE_LOG_DIRS: /var/lib/millrace
  MILLRACE_DEFAULT_REPLICATION_FACTOR: "3"
  MILLRACE_MIN_INSYNC_REPLICAS: "2"
  MILLRACE_MILLRACE_SSL_CA_FILE: /keys/ca.crt
  MILLRACE_MILLRACE_SSL_CERTIFICATE_FILE: /keys/node.crt
  MILLRACE_MILLRACE_SSL_KEY_FILE: /keys/node.key
  MILLRACE_LISTENER_NAME_CONTROLLER_SSL_CLIENT_AUTH: required
  MILLRACE_LISTENER_NAME_INTERNAL_SSL_CLIENT_AUTH: required
  MILLRACE_SASL_ENABLED_MECHANISMS: PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
  MILLRACE_AUTHORIZER_CLASS_NAME: org.apache.kafka.metadata.authorizer.StandardAuthorizer
  MILLRACE_SUPER_USERS: User:admin

services:
  setup:
    <<: *service
    restart: "no"
    user: root
    entrypoint: [sh, /cluster.sh]
    command: [keys]
    volumes:
      - ./cluster.sh:/cluster.sh:ro,z
      - admin-keys:/keys
      - node-keys:/volumes/node
      - worker-keys:/volumes/worker
      - registry-keys:/volumes/registry
      - console-keys:/volumes/console

  node-1:
    <<: *node
    environment:
      <<: *settings
      MILLRACE_NODE_ID: "1"
      MILLRACE_ADVERTISED_LISTENERS: CLIENT://node-1:9092,CONTROLLER://node-1:9093,HOST://127.0.0.1:19092,INTERNAL://node-1:9095
    ports: ["127.0.0.1:19092:9094"]
    volumes: ["node-1:/var/lib/millrace", "node-keys:/keys:ro"]

  node-2:
    <<: *node
    environment:
      <<: *settings
      MILLRACE_NODE_ID: "2"
      MILLRACE_ADVERTISED_LISTENERS: CLIENT://node-2:9092,CONTROLLER://node-2:9093,HOST://127.0.0.1:29092,INTERNAL://node-2:9095
    ports: ["127.0.0.1:29092:9094"]
    volumes: ["node-2:/var/lib/millrace", "node-keys:/keys:ro"]

  node-3:
    <<: *node
    environment:
      <<: *settings
      MILLRACE_NODE_ID: "3"
      MILLRACE_ADVERTISED_LISTENERS: CLIENT://node-3:9092,CONTROLLER://node-3:9093,HOST://127.0.0.1:39092,INTERNAL://node-3:9095
    ports: ["127.0.0.1:39092:9094"]
    volumes: ["node-3:/var/lib/millrace", "node-keys:/keys:ro"]

  # Creates the users and their ACLs, and then stays available for `docker compose exec admin millrace ...`.
  admin:
    <<: *service
    depends_on:
      node-1: {condition: service_healthy}
      node-2: {condition: service_healthy}
      node-3: {condition: service_healthy}
    user: root
    entrypoint: [sh, -ec]
    command: ["sh /cluster.sh users; exec sleep infinity"]
    environment:
      <<: *connection
      MILLRACE_SASL_USER: admin
      MILLRACE_SASL_PASSWORD_FILE: /keys/admin.password
      MILLRACE_CERT: /keys/admin.crt
      MILLRACE_KEY: /keys/admin.key
    healthcheck:
      test: [CMD, millrace, topic, list, --timeout, 5s]
      interval: 5s
      start_period: 1m
    volumes: ["./cluster.sh:/cluster.sh:ro,z", "admin-keys:/keys"]

  worker:
    <<: *client
    # The worker runs as root only to give each job its own user.
    user: root
    command:
      - worker
      - --override=bootstrap.servers=node-1:9092,node-2:9092,node-3:9092
      - --override=security.protocol=SASL_SSL
      - --override=sasl.mechanism=SCRAM-SHA-512
      - --override=sasl.username=worker
      - --override=millrace.sasl.password.file=/keys/worker.password
      - --override=millrace.ssl.ca.file=/keys/ca.crt
      - --override=millrace.worker.name=worker
      - --override=millrace.worker.pool.key.file=/keys/pool.key
    # Only for further workers in this network.
    expose: ["9647"]
    volumes: ["worker:/var/lib/millrace-worker", "worker-keys:/keys:ro", "job-secrets:/etc/millrace/secrets"]

  registry:
    <<: *client
    command: [registry, "--listen=:8081", --sasl-login, --http-cert=/keys/web.crt, --http-key=/keys/web.key,
              --sasl-user=registry, --sasl-password-file=/keys/registry.password]
    environment: *connection
    ports: ["127.0.0.1:8081:8081"]
    volumes: ["registry-keys:/keys:ro"]

  console:
    <<: *client
    command: [console, "--listen=:9646", --sasl-login, --http-cert=/keys/web.crt, --http-key=/keys/web.key,
              "--public-url=https://localhost:9646", "--schema-registry=https://registry:8081"]
    environment: *connection
    ports: ["127.0.0.1:9646:9646"]
    volumes: ["console-keys:/keys:ro"]

volumes:
  node-1:
  node-2:
  node-3:
  worker:
  job-secrets:
  admin-keys:
  node-keys:
  worker-keys:
  registry-keys:
  console-keys:
