# Relight with a nats-server for its drills. Build it in the root of the repository:
#   docker build -f deploy/docker/Dockerfile -t relight .
FROM node:24-slim AS build
WORKDIR /source
COPY . .
# Only what runs goes to /relight, with dependencies of the versions in package-lock.json.
RUN npm ci --ignore-scripts --no-audit --no-fund \
  && node scripts/build-kernels.mjs \
  && node scripts/build.ts \
  && npm prune --omit=dev --ignore-scripts --no-audit --no-fund \
  && mkdir /relight \
  && mv LICENSE bin dist node_modules package.json /relight

FROM nats:2.15-alpine AS nats

FROM node:24-alpine
COPY --from=nats /usr/local/bin/nats-server /usr/local/bin/
COPY --from=build /relight /usr/local/lib/relight
# A stream that the page replaces is backed up in the home directory before.
ENV HOME=/var/lib/relight
# With this file, `docker exec relight relight undo ORDERS` needs no flags. Without it, commands use their flags.
ENV RELIGHT_CONFIG=/etc/relight/relight.yaml
RUN install -d -o node -g node "$HOME" \
  && ln -s ../lib/relight/bin/relight.js /usr/local/bin/relight
# All that is written, so the rest can be read-only. Drills and restores need space for a copy of the streams in /tmp.
VOLUME ["/tmp", "/var/lib/relight"]
# The user `node`, as a number: Kubernetes wants to see that it is not root.
USER 1000:1000
EXPOSE 8420
ENTRYPOINT ["relight"]
CMD ["agent"]
