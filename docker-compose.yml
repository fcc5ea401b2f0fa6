# The control plane of a cluster: PostgreSQL, Redis, the API and the portal (docs/operating/compose.md).
#
#   echo "POSTGRES_PASSWORD=$(openssl rand -hex 24)" > .env
#   docker compose up -d --build
#   docker compose exec api cat /data/bootstrap.json      # the first administrator and an API token, shown nowhere else
#
# Other machines become nodes with docker-compose.node.yml. This one does with a token from `drvs node enroll-token`:
#
#   DRVS_ENROL_TOKEN=… docker compose --profile node up -d
name: drvs

x-drvs: &drvs
  image: ${DRVS_IMAGE:-drvs}
  restart: unless-stopped
  init: true

services:
  postgres:
    image: ${DRVS_POSTGRES_IMAGE:-postgres:18}
    restart: unless-stopped
    environment:
      POSTGRES_USER: drvs
      POSTGRES_DB: drvs
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?set it in .env}
    volumes:
      - postgres:/var/lib/postgresql
    healthcheck:
      # Over TCP: at its first start the image runs a temporary server, which listens only on the Unix socket.
      test: [CMD-SHELL, pg_isready -h 127.0.0.1 -U drvs -d drvs]
      interval: 5s
      timeout: 3s
      retries: 20

  redis:
    image: ${DRVS_REDIS_IMAGE:-redis:7}
    restart: unless-stopped
    # Jobs must survive a restart, and must never be evicted. Protected mode would refuse the API; the port is not published.
    command: [redis-server, --appendonly, "yes", --maxmemory-policy, noeviction, --protected-mode, "no"]
    volumes:
      - redis:/data
    healthcheck:
      test: [CMD, redis-cli, ping]
      interval: 5s
      timeout: 3s
      retries: 20

  api:
    <<: *drvs
    # The other services use this build: each of their own would be another image of the same name.
    build:
      context: .
      args:
        NODE_IMAGE: ${DRVS_NODE_IMAGE:-node:26-bookworm-slim}
        POSTGRES_IMAGE: ${DRVS_POSTGRES_IMAGE:-postgres:18}
        DRVS_BASE_PATH: ${DRVS_BASE_PATH:-}
    command: [node, --external-memory-accounted-in-global-limit, apps/api/dist/main.js]
    environment:
      DATABASE_URL: postgresql://drvs:${POSTGRES_PASSWORD}@postgres:5432/drvs
      REDIS_URL: redis://redis:6379
      TZ: ${TZ:-UTC}
      HOST: 0.0.0.0
      PORT: "3000"
      DRVS_LINK_PORT: ${DRVS_LINK_PORT:-3004}
      PORTAL_URL: http://portal:3001
      # For `docker compose exec api drvs`.
      DRVS_URL: http://127.0.0.1:3000
      DRVS_DATA: /data
      DRVS_SECRET_FILE: /data/secret
      DRVS_BACKUP_FOLDER: /backups
      DRVS_BOOTSTRAP_FILE: /data/bootstrap.json
      DRVS_STOPPED_NODES: ${DRVS_STOPPED_NODES:-}
      # "true" when a reverse proxy with TLS stands in front and sets X-Forwarded-For and X-Forwarded-Proto.
      DRVS_TRUST_PROXY: ${DRVS_TRUST_PROXY:-false}
      # Such as /drvs, when that proxy shows it below a path; the images are built for it.
      DRVS_BASE_PATH: ${DRVS_BASE_PATH:-}
      DRVS_TLS: ${DRVS_TLS:-on}
      DRVS_SSH_PORT: ${DRVS_SSH_PORT:-2222}
      DRVS_GATEWAY: process
      DRVS_GATEWAY_PORT: ${DRVS_GATEWAY_PORT:-3002}
      DRVS_GATEWAY_LINK_PORT: ${DRVS_GATEWAY_LINK_PORT:-3003}
      DRVS_APPLICATIONS_URL: ${DRVS_APPLICATIONS_URL:-}
      DRVS_TLS_NAMES: ${DRVS_TLS_NAMES:-}
      # Paths below /certificates.
      DRVS_TLS_CERT: ${DRVS_TLS_CERT:-}
      DRVS_TLS_KEY: ${DRVS_TLS_KEY:-}
      # The services reach the API by plain HTTP. That excludes the subnet's router, from which Docker relays any client.
      DRVS_PLAIN_HTTP_FROM: ${DRVS_SUBNET:-172.30.57.0/24},${DRVS_PLAIN_HTTP_FROM:-}
    ports:
      - "${DRVS_LISTEN:-0.0.0.0}:${DRVS_PORT:-3000}:3000"
      - "${DRVS_LISTEN:-0.0.0.0}:${DRVS_LINK_PORT:-3004}:${DRVS_LINK_PORT:-3004}"
    volumes:
      - api:/data
      # Better a folder on another disk, owned by uid 1000: `down --volumes` deletes the volume.
      - ${DRVS_BACKUPS:-backups}:/backups
      - ${DRVS_CERTIFICATES:-certificates}:/certificates:ro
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

  # SSH sessions and applications, which outlast a restart of the API. It gets its settings from the API.
  gateway:
    <<: *drvs
    pull_policy: never
    command: [node, --max-semi-space-size=1, --initial-old-space-size=128, apps/api/dist/gateway.js]
    environment:
      DRVS_API_URL: http://api:3000
      DRVS_SECRET_FILE: /data/secret
      MALLOC_MMAP_THRESHOLD_: "4000000"
      MALLOC_TRIM_THRESHOLD_: "64000000"
    ports:
      - "${DRVS_LISTEN:-0.0.0.0}:${DRVS_SSH_PORT:-2222}:${DRVS_SSH_PORT:-2222}"
      - "${DRVS_LISTEN:-0.0.0.0}:${DRVS_GATEWAY_PORT:-3002}:${DRVS_GATEWAY_PORT:-3002}"
      - "${DRVS_LISTEN:-0.0.0.0}:${DRVS_GATEWAY_LINK_PORT:-3003}:${DRVS_GATEWAY_LINK_PORT:-3003}"
    volumes:
      - api:/data:ro

  portal:
    <<: *drvs
    pull_policy: never
    command: [node, apps/portal/.next/standalone/apps/portal/server.js]
    environment:
      PORT: "3001"
      HOSTNAME: 0.0.0.0
      API_URL: http://api:3000

  node1:
    extends:
      file: docker-compose.node.yml
      service: agent
    profiles: [node]
    build: !reset null
    pull_policy: never
    environment:
      DRVS_NODE_NAME: ${DRVS_NODE_NAME:-node1}

networks:
  default:
    ipam:
      config:
        - subnet: ${DRVS_SUBNET:-172.30.57.0/24}

volumes:
  postgres:
  redis:
  api:
  backups:
  certificates:
  node1:
