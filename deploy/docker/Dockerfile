# Relight as one file, with a nats-server of every supported version for its drills. Build it in the root of the repository:
#   docker build -f deploy/docker/Dockerfile -t relight .
FROM node:24-bookworm-slim AS build
RUN apt-get update && apt-get install --yes --no-install-recommends libatomic1
WORKDIR /source
COPY . .
# For `relight --version`, because .git is not copied.
ARG RELIGHT_COMMIT
RUN npm ci --ignore-scripts --no-audit --no-fund \
  && node scripts/build-kernels.mjs \
  && node scripts/binary/build-binary.ts \
  && RELIGHT_SERVER_SOURCES=release node scripts/binary/build-image-files.ts /image

# Not Alpine: the one file needs glibc.
FROM debian:bookworm-slim
RUN apt-get update \
  && apt-get install --yes --no-install-recommends libatomic1 libstdc++6 \
  && rm -rf /var/lib/apt/lists/* \
  && useradd --uid 1000 --user-group --create-home --home-dir /var/lib/relight relight
COPY --from=build /image/usr/local /usr/local
# It holds the ledgers of clusters, the notes of unfinished restores, and downloaded servers.
ENV HOME=/var/lib/relight
# With this file, `docker exec relight relight undo ORDERS` needs no flags. Without it, the file of `relight setup` counts.
ENV RELIGHT_CONFIG=/etc/relight/relight.yaml
# Drills take these when they cannot download the very patch that a backup came from.
ENV RELIGHT_SERVER_DIRECTORY=/usr/local/lib/relight/nats-server
# All that is written, so the rest can be read-only. Drills, and backups of large work queues, need space in /tmp.
VOLUME ["/tmp", "/var/lib/relight"]
# The user `relight`, as a number: Kubernetes wants to see that it is not root.
USER 1000:1000
EXPOSE 8420
ENTRYPOINT ["relight"]
CMD ["agent"]
