# The control plane of a cluster: PostgreSQL, Redis, API, portal; and an agent as an example of a node.
#
#   echo "POSTGRES_PASSWORD=$(openssl rand -hex 24)" > .env
#   docker compose up -d --build
#   docker compose exec api cat /data/bootstrap.json      # the first administrator and an API token, shown nowhere else
#
# A node, on its own machine or here (with a token from `drvs node enroll-token`):
#
#   DRVS_ENROL_TOKEN=… docker compose --profile node up -d
name: drvs

x-drvs: &drvs
  build:
    context: .
    args:
      DRVS_BASE_PATH: ${DRVS_BASE_PATH:-}
  image: drvs
  restart: unless-stopped
  init: true

services:
  postgres:
    image: postgres:18
    restart: unless-stopped
    environment:
      POSTGRES_USER: drvs
      POSTGRES_DB: drvs
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?set it in .env}
    volumes:
      - postgres:/var/lib/postgresql
    healthcheck:
      test: [CMD-SHELL, pg_isready -U drvs -d drvs]
      interval: 5s
      timeout: 3s
      retries: 20

  redis:
    image: redis:7
    restart: unless-stopped
    # Jobs must survive a restart, and must never be evicted.
    command: [redis-server, --appendonly, "yes", --maxmemory-policy, noeviction]
    volumes:
      - redis:/data
    healthcheck:
      test: [CMD, redis-cli, ping]
      interval: 5s
      timeout: 3s
      retries: 20

  api:
    <<: *drvs
    command: [node, apps/api/dist/main.js]
    environment:
      DATABASE_URL: postgresql://drvs:${POSTGRES_PASSWORD}@postgres:5432/drvs
      REDIS_URL: redis://redis:6379
      HOST: 0.0.0.0
      PORT: "3000"
      PORTAL_URL: http://portal:3001
      DRVS_DATA: /data
      DRVS_SECRET_FILE: /data/secret
      DRVS_BACKUP_FOLDER: /backups
      DRVS_BOOTSTRAP_FILE: /data/bootstrap.json
      # "true" when a reverse proxy with TLS stands in front and sets X-Forwarded-For and X-Forwarded-Proto.
      DRVS_TRUST_PROXY: ${DRVS_TRUST_PROXY:-false}
      # Such as /drvs, when that proxy shows it below a path; the images are built for it.
      DRVS_BASE_PATH: ${DRVS_BASE_PATH:-}
    ports:
      - "${DRVS_PORT:-3000}:3000"
    volumes:
      - api:/data
      # Better a folder on another disk, owned by uid 1000: `down --volumes` deletes the volume.
      - ${DRVS_BACKUPS:-backups}:/backups
    depends_on:
      postgres: { condition: service_healthy }
      redis: { condition: service_healthy }
    healthcheck:
      test:
        [
          CMD,
          node,
          -e,
          "fetch('http://127.0.0.1:3000/readyz').then((r) => process.exit(r.ok ? 0 : 1), () => process.exit(1))",
        ]
      interval: 10s
      timeout: 5s
      start_period: 30s

  portal:
    <<: *drvs
    command: [node, apps/portal/.next/standalone/apps/portal/server.js]
    environment:
      PORT: "3001"
      HOSTNAME: 0.0.0.0
      API_URL: http://api:3000

  node1:
    <<: *drvs
    profiles: [node]
    command: [node, apps/node-agent/dist/main.js, run]
    # Control groups and namespaces for the containers of DRVMs. Without these an agent works, and says that it limits
    # and isolates less (`drvs node show`).
    user: root
    privileged: true
    cgroup: host
    hostname: node1
    environment:
      DRVS_API_URL: http://api:3000
      DRVS_NODE_NAME: node1
      DRVS_ENROL_TOKEN: ${DRVS_ENROL_TOKEN:-}
      DRVS_DATA: /data
      # What the other nodes reach this one by; 20000-29999 must be open between nodes.
      DRVS_HOST: node1
    volumes:
      - node1:/data
    # Containers are processes of the agent's: stopping this service stops them, and its start brings them back.
    stop_signal: SIGUSR2
    stop_grace_period: 40s

volumes:
  postgres:
  redis:
  api:
  backups:
  node1:
