# Three Orleans servers with TLS and authentication, at https://localhost:7401, 7402 and 7403. Each of the three peers
# has its own PostgreSQL server. The cluster tolerates the loss of any one server or database. Status still reports
# "failuresTolerated":0, because all containers share one machine.
#
#   echo "COORDINATOR_SECRET=$(openssl rand -hex 24)" >> .env     # once, unless already set: the database password
#   echo "COORDINATOR_TOKEN=$(openssl rand -hex 24)" >> .env      # once: the operator token
#   docker compose -f compose.orleans.yaml up --build
#
#   docker compose -f compose.orleans.yaml cp silo1:/certificates/ca.pem .
#   (. ./.env; curl --cacert ca.pem -H "Authorization: Bearer $COORDINATOR_TOKEN" https://localhost:7401/v1/status)
name: coordinator-orleans
x-silo: &silo
  build: .
  restart: unless-stopped
  depends_on:
    certificates: {condition: service_completed_successfully}
    postgres1: {condition: service_healthy}
    postgres2: {condition: service_healthy}
    postgres3: {condition: service_healthy}
x-options: &options
  Coordinator__Host: Orleans
  Coordinator__Listen: https://*:7400
  Coordinator__DataFolder: /data
  Coordinator__AllowedHosts: silo1,silo2,silo3
  Coordinator__RequireAuthentication: "true"
  Coordinator__OperatorToken: ${COORDINATOR_TOKEN:?set it to at least 20 characters}
  # The CA certificate that the servers use to authenticate each other is in the same directory.
  Coordinator__Certificate__File: /certificates/silo.pem
  ConnectionStrings__Coordinator: Host=postgres1;Database=coordinator;Username=coordinator;Password='${COORDINATOR_SECRET}'
  Coordinator__Orleans__Databases__peer1: Host=postgres1;Database=coordinator;Username=coordinator;Password='${COORDINATOR_SECRET}'
  Coordinator__Orleans__Databases__peer2: Host=postgres2;Database=coordinator;Username=coordinator;Password='${COORDINATOR_SECRET}'
  Coordinator__Orleans__Databases__peer3: Host=postgres3;Database=coordinator;Username=coordinator;Password='${COORDINATOR_SECRET}'
x-postgres: &postgres
  image: postgres:17
  restart: unless-stopped
  environment:
    POSTGRES_DB: coordinator
    POSTGRES_USER: coordinator
    POSTGRES_PASSWORD: ${COORDINATOR_SECRET:?set it to at least 16 random bytes}
  healthcheck:
    test: [CMD, pg_isready, --host=127.0.0.1, --username=coordinator]
    interval: 2s
    retries: 30

services:
  # Creates a certificate authority once, and a server certificate at each start. The servers mount only the copies in
  # the volume "tls", because the authority's key can sign a certificate for any name.
  certificates:
    build: .
    entrypoint: [sh, -ec]
    command:
      - dotnet Coordinator.Silo.dll certificates /data silo1 silo2 silo3; cp -p /data/ca.pem /data/silo.pem /certificates
    volumes: ["certificates:/data", "tls:/certificates"]
    healthcheck: {disable: true}
  silo1:
    <<: *silo
    ports: ["127.0.0.1:7401:7400"]
    volumes: ["silo1:/data", "tls:/certificates:ro"]
    environment: {<<: *options, Coordinator__Orleans__SiloName: silo1, Coordinator__Orleans__Url: "https://localhost:7401"}
  silo2:
    <<: *silo
    ports: ["127.0.0.1:7402:7400"]
    volumes: ["silo2:/data", "tls:/certificates:ro"]
    environment: {<<: *options, Coordinator__Orleans__SiloName: silo2, Coordinator__Orleans__Url: "https://localhost:7402"}
  silo3:
    <<: *silo
    ports: ["127.0.0.1:7403:7400"]
    volumes: ["silo3:/data", "tls:/certificates:ro"]
    environment: {<<: *options, Coordinator__Orleans__SiloName: silo3, Coordinator__Orleans__Url: "https://localhost:7403"}
  postgres1:
    <<: *postgres
    volumes: ["postgres1:/var/lib/postgresql/data"]
  postgres2:
    <<: *postgres
    volumes: ["postgres2:/var/lib/postgresql/data"]
  postgres3:
    <<: *postgres
    volumes: ["postgres3:/var/lib/postgresql/data"]

volumes: {certificates: {}, tls: {}, silo1: {}, silo2: {}, silo3: {}, postgres1: {}, postgres2: {}, postgres3: {}}
