# Three servers on one machine, at http://localhost:7401, 7402 and 7403. Each server uses only its own PostgreSQL
# server. Prefer compose.orleans.yaml unless the databases must be isolated. It secures the servers and moves the peers
# of a failed server. This file requires no token, so every user of the machine has full access.
#
#   echo "COORDINATOR_SECRET=$(head -c 32 /dev/urandom | base64)" >> .env     # once, unless already set: the database password
#   docker compose up --build
#
# Clients inside this network use http://silo1:7400 and so on. Url is the address that the servers give to clients
# outside the network.
x-silo: &silo
  build: .
  # Root owns the volumes of the first release. own-volume transfers them to the image's user and then runs as that
  # user.
  user: "0"
  entrypoint: [own-volume]
  restart: unless-stopped
x-options: &options
  Coordinator__Host: Cluster
  Coordinator__Listen: http://0.0.0.0:7400
  Coordinator__DataFolder: /data
  Coordinator__AllowInsecure: "true"
  Coordinator__AllowedHosts: silo1,silo2,silo3
  Coordinator__Cluster__Name: compose
  Coordinator__Cluster__Secret: ${COORDINATOR_SECRET:?set it to at least 16 random bytes}
  Coordinator__Cluster__LinkListen: ws://*:7500
  Coordinator__Cluster__Silos__0__Id: silo1
  Coordinator__Cluster__Silos__0__Link: ws://silo1:7500
  Coordinator__Cluster__Silos__0__Url: http://localhost:7401
  Coordinator__Cluster__Silos__1__Id: silo2
  Coordinator__Cluster__Silos__1__Link: ws://silo2:7500
  Coordinator__Cluster__Silos__1__Url: http://localhost:7402
  Coordinator__Cluster__Silos__2__Id: silo3
  Coordinator__Cluster__Silos__2__Link: ws://silo3:7500
  Coordinator__Cluster__Silos__2__Url: http://localhost:7403
x-postgres: &postgres
  image: postgres:15
  restart: unless-stopped
  environment:
    POSTGRES_DB: coordinator
    POSTGRES_USER: coordinator
    POSTGRES_PASSWORD: ${COORDINATOR_SECRET:?set it to at least 16 random bytes}

services:
  silo1:
    <<: *silo
    depends_on: [postgres1]
    ports: ["127.0.0.1:7401:7400"]
    volumes: ["silo1:/data"]
    environment:
      <<: *options
      Coordinator__Cluster__SiloId: silo1
      ConnectionStrings__Coordinator: Host=postgres1;Database=coordinator;Username=coordinator;Password='${COORDINATOR_SECRET}'
  silo2:
    <<: *silo
    depends_on: [postgres2]
    ports: ["127.0.0.1:7402:7400"]
    volumes: ["silo2:/data"]
    environment:
      <<: *options
      Coordinator__Cluster__SiloId: silo2
      ConnectionStrings__Coordinator: Host=postgres2;Database=coordinator;Username=coordinator;Password='${COORDINATOR_SECRET}'
  silo3:
    <<: *silo
    depends_on: [postgres3]
    ports: ["127.0.0.1:7403:7400"]
    volumes: ["silo3:/data"]
    environment:
      <<: *options
      Coordinator__Cluster__SiloId: silo3
      ConnectionStrings__Coordinator: Host=postgres3;Database=coordinator;Username=coordinator;Password='${COORDINATOR_SECRET}'
  postgres1:
    <<: *postgres
    volumes: ["postgres1:/var/lib/postgresql/data"]
  postgres2:
    <<: *postgres
    volumes: ["postgres2:/var/lib/postgresql/data"]
  postgres3:
    <<: *postgres
    volumes: ["postgres3:/var/lib/postgresql/data"]

volumes: {silo1: {}, silo2: {}, silo3: {}, postgres1: {}, postgres2: {}, postgres3: {}}
