# The Relight binary, plus every supported nats-server version for drills. Build from the root of the source tree:
#   docker build -f deploy/docker/Dockerfile -t relight .
FROM node:26-bookworm-slim AS build
RUN apt-get update && apt-get install --yes --no-install-recommends libatomic1
WORKDIR /source
COPY . .
# The commit shown by `relight --version`. The build context excludes .git.
ARG RELIGHT_COMMIT
RUN npm ci --ignore-scripts --no-audit --no-fund \
  && node scripts/build-kernels.mjs \
  && node scripts/binary/build-binary.ts \
  && RELIGHT_SERVER_SOURCES=release node scripts/binary/build-image-files.ts /image

# The binary requires glibc, so Alpine is not supported.
FROM debian:bookworm-slim
RUN apt-get update \
  && apt-get install --yes --no-install-recommends libatomic1 libstdc++6 \
  && rm -rf /var/lib/apt/lists/* \
  && useradd --uid 1000 --user-group --create-home --home-dir /var/lib/relight relight
COPY --from=build /image/usr/local /usr/local
# Contains cluster ledgers, the state of interrupted restores, the web UI's token, and downloaded nats-server binaries.
ENV HOME=/var/lib/relight
# Default configuration file for all commands. If it is missing, the file created by `relight setup` is used.
ENV RELIGHT_CONFIG=/etc/relight/relight.yaml
# Drills use these servers if they cannot download the exact version that a backup was taken from.
ENV RELIGHT_SERVER_DIRECTORY=/usr/local/lib/relight/nats-server
# The only writable paths, so the root filesystem can be read-only. Drills and large work queue backups need space in /tmp.
VOLUME ["/tmp", "/var/lib/relight"]
# The `relight` user. Kubernetes requires a numeric ID to verify runAsNonRoot.
USER 1000:1000
EXPOSE 8420
ENTRYPOINT ["relight"]
CMD ["agent"]
