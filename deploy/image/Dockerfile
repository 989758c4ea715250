# Outlast's image, for the operator and for the pods that it runs. Build it from the root of a clone:
#
#   docker build -f deploy/image/Dockerfile -t registry.example.test/outlast:0.1.0 .
#
# Without a container engine, 'sh scripts/image' builds an equivalent image.

FROM docker.io/library/node:24-bookworm AS build
WORKDIR /source
COPY . .
# Bundles Outlast, and downloads etcd and restic, whose checksums are pinned in the source. The copied files have the
# modes of the clone, but every user must be able to read them.
RUN sh scripts/setup && sh scripts/image --files /files >/more-packages && chmod -R u=rwX,go=rX /files

FROM docker.io/library/debian:bookworm-slim
# Debian packages: the database, and any extensions.
ARG DATABASE_PACKAGES="postgresql-15 postgresql-client-15"
COPY --from=build /source/deploy/image/packages /more-packages /tmp/packages/
# PostgreSQL's package would create a server, and a private key that every pod would share.
RUN mkdir -p /etc/postgresql-common/createcluster.d \
 && echo 'create_main_cluster = false' >/etc/postgresql-common/createcluster.d/outlast.conf \
 && apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends \
      $(sed 's/#.*//' /tmp/packages/*) $DATABASE_PACKAGES \
 && rm -rf /tmp/packages /var/lib/apt/lists/* /etc/ssl/private/ssl-cert-snakeoil.key \
 && groupadd --gid 7400 outlast \
 && useradd --uid 7400 --gid 7400 --home-dir /var/lib/outlast --no-create-home --shell /bin/sh outlast
COPY --from=build /files/ /
ENTRYPOINT ["/usr/local/bin/outlast-service"]
