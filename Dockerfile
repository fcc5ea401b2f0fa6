# One image for the API, the portal and the agent; its command chooses which runs (docs/operating/compose.md).
FROM node:24-bookworm-slim AS build
WORKDIR /drvs
# The manifests first: packages are installed again only when these change.
COPY package.json package-lock.json .npmrc ./
COPY apps/api/package.json apps/api/
COPY apps/portal/package.json apps/portal/
COPY apps/node-agent/package.json apps/node-agent/
COPY apps/cli/package.json apps/cli/
COPY libs/client/package.json libs/client/
COPY libs/contracts/package.json libs/contracts/
COPY libs/drvmm-core/package.json libs/drvmm-core/
COPY libs/dvos/package.json libs/dvos/
COPY libs/input/package.json libs/input/
COPY libs/policy/package.json libs/policy/
COPY libs/webassembly/package.json libs/webassembly/
RUN npm ci --ignore-scripts
COPY . .
# The path under which a reverse proxy serves DRVS, such as /drvs. It is written into the portal's pages.
ARG DRVS_BASE_PATH
RUN node scripts/build.mjs --all \
  && node --input-type=module -e "import { stage } from './scripts/package/runtime.mjs'; await stage('all', '/runtime')"

FROM node:24-bookworm-slim
# ipmitool powers nodes on and off; restic and pg_dump make backups. pg_dump must not be older than the server in
# docker-compose.yml, so it comes from PostgreSQL's own packages.
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates gnupg ipmitool postgresql-common restic \
  && /usr/share/postgresql-common/pgdg/apt.postgresql.org.sh -y \
  && apt-get install -y --no-install-recommends postgresql-client-18 && rm -rf /var/lib/apt/lists/*
ENV NODE_ENV=production NEXT_TELEMETRY_DISABLED=1
WORKDIR /drvs
COPY --from=build /runtime /drvs
# The API and the portal run as this user. An agent runs as root, to make control groups and namespaces.
RUN mkdir -p /data /backups && chown node:node /data /backups && ln -s /drvs/apps/cli/dist/main.js /usr/local/bin/drvs
USER node
VOLUME /data
EXPOSE 3000 3001
CMD ["node", "--external-memory-accounted-in-global-limit", "apps/api/dist/main.js"]
