# One image for the three kinds of processes: api, portal, agent. Which of them runs is its command; see
# docker-compose.yml and docs/operating/install.md.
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
RUN npm ci --ignore-scripts
COPY . .
# Below which a reverse proxy shows DRVS, such as /drvs: it is written into the portal's pages.
ARG DRVS_BASE_PATH
RUN node scripts/build.mjs --all && npm prune --omit=dev --ignore-scripts && rm -rf .cache apps/portal/.next/cache

FROM node:24-bookworm-slim
# For backups. pg_dump must not be older than the server in docker-compose.yml, so it comes from PostgreSQL's own packages.
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates gnupg postgresql-common restic \
  && /usr/share/postgresql-common/pgdg/apt.postgresql.org.sh -y \
  && apt-get install -y --no-install-recommends postgresql-client-18 && rm -rf /var/lib/apt/lists/*
ENV NODE_ENV=production NEXT_TELEMETRY_DISABLED=1
WORKDIR /drvs
COPY --from=build /drvs /drvs
# API and portal run as this user; an agent is started as root, to make control groups and namespaces, and starts
# its containers as users of their own.
RUN mkdir -p /data /backups && chown node:node /data /backups
USER node
VOLUME /data
EXPOSE 3000 3001
CMD ["node", "apps/api/dist/main.js"]
