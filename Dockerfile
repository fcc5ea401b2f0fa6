# One image for the API, the portal and the agent; its command chooses which runs (docs/operating/compose.md).
# The base images must have the layout of the official ones, which are based on Debian.
ARG NODE_IMAGE=node:26-bookworm-slim
ARG POSTGRES_IMAGE=postgres:18
ARG MICROMAMBA_IMAGE=mambaorg/micromamba:2

FROM ${NODE_IMAGE} AS build
# Not /drvs: GraphQL's generator also tries absolute paths as relative ones, and then runs into the script `drvs`.
WORKDIR /src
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

# pg_dump must not be older than the server, so it comes from the server's image. That may be another release of Debian:
# the programs bring their libraries, and start through their own loader.
FROM ${POSTGRES_IMAGE} AS postgres-client
USER root
WORKDIR /opt/postgresql
RUN mkdir bin lib && for name in pg_dump psql; do \
    program=$(ls /usr/lib/postgresql/*/bin/$name) \
    && cp $program $(ldd $program | grep -o '/[^ ]*') lib/ \
    && printf '#!/bin/sh\nexec %s --library-path %s %s "$@"\n' $PWD/lib/ld-*.so* $PWD/lib $PWD/lib/$name > bin/$name \
    && chmod 755 bin/$name && bin/$name --version || exit 1; \
  done

FROM ${NODE_IMAGE} AS runtime
# ipmitool powers nodes on and off; restic makes backups.
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates ipmitool restic \
  && rm -rf /var/lib/apt/lists/*
COPY --from=postgres-client /opt/postgresql /opt/postgresql
ENV PATH=$PATH:/opt/postgresql/bin
ENV NODE_ENV=production NEXT_TELEMETRY_DISABLED=1
WORKDIR /drvs
COPY --from=build /runtime /drvs
# The API and the portal run as this user. An agent runs as root, to make control groups and namespaces.
RUN mkdir -p /data /backups && chown node:node /data /backups && ln -s /drvs/apps/cli/dist/main.js /usr/local/bin/drvs
USER node
VOLUME /data
EXPOSE 3000 3001
CMD ["node", "--external-memory-accounted-in-global-limit", "apps/api/dist/main.js"]

FROM ${MICROMAMBA_IMAGE} AS micromamba

# runc, CRIU and the compiled programs, as the package drvs-agent has them.
FROM build AS linux-programs
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates gcc libc6-dev
COPY --from=micromamba /bin/micromamba /usr/local/bin/
RUN node --input-type=module -e "import { packPrograms } from './scripts/package/programs.mjs'; await packPrograms('/programs')"

# For docker-compose.linux.yml. The packages are those that drvs-agent recommends.
FROM runtime AS linux-node
USER root
RUN apt-get update && apt-get install -y --no-install-recommends mount iproute2 nftables conntrack iputils-arping slirp4netns \
    wireguard-tools e2fsprogs squashfs-tools openssh-sftp-server skopeo xz-utils bzip2 zstd \
  && rm -rf /var/lib/apt/lists/*
COPY --from=linux-programs /programs /usr/lib/drvs/programs
ENV DRVS_PACKAGED_PROGRAMS=/usr/lib/drvs/programs DRVS_CONTAINERIZED=on

# The last stage is the default target.
FROM runtime
