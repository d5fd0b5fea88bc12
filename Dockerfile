# A silo with a PostgreSQL of its own, which keeps all in the volume:
#
#   docker run -p 127.0.0.1:8080:8080 -v coordinator:/data IMAGE
#
# It has a certificate and asks its callers for a token; when it is ready it prints how to get and use both. docs/containers.md
# has the rest: an earlier image's volume, several silos, Kubernetes.
FROM mcr.microsoft.com/dotnet/sdk:10.0-noble AS build
WORKDIR /source
COPY . .
RUN dotnet publish Coordinator.Silo -c Release --use-current-runtime --self-contained false -o /program
# The options that hold where neither the environment nor the command line says otherwise.
RUN cp appsettings.container.json /program/

# A volume is opened by the PostgreSQL version that made it alone: both stay as they are.
FROM mcr.microsoft.com/dotnet/aspnet:10.0-noble
RUN mkdir -p /etc/postgresql-common \
    && echo "create_main_cluster = false" > /etc/postgresql-common/createcluster.conf \
    && apt-get update \
    && apt-get install -y --no-install-recommends postgresql-16 libnss-wrapper \
    && rm -rf /var/lib/apt/lists/* \
    && install -d -o 1654 -g 0 -m 775 /data
WORKDIR /program
COPY --from=build /program .
# For whoever starts it as root, to take over a volume: see the file's head.
COPY --chmod=755 deploy/container/own-volume /usr/local/bin/
VOLUME /data
EXPOSE 8080 7400 7500
# The base image's user, and the group whose rights hold for whatever user a cluster chooses.
USER 1654:0
# Swarm and others start what is unhealthy anew. That never helps a silo that waits for others, or has lost them: it is healthy when it has
# served once, and then as long as it answers.
HEALTHCHECK --start-period=24h --interval=10s --timeout=10s --retries=6 CMD ["dotnet", "Coordinator.Silo.dll", "health", "started"]
ENTRYPOINT ["dotnet", "Coordinator.Silo.dll"]
