# A node on a machine of its own (docs/operating/compose.md). With DRVS_API_URL, DRVS_ENROL_TOKEN and DRVS_HOST in .env:
#
#   docker compose -f docker-compose.node.yml up -d --build
name: drvs-node

services:
  agent:
    build:
      context: .
      args:
        NODE_IMAGE: ${DRVS_NODE_IMAGE:-node:26-bookworm-slim}
        POSTGRES_IMAGE: ${DRVS_POSTGRES_IMAGE:-postgres:18}
        DRVS_BASE_PATH: ${DRVS_BASE_PATH:-}
    image: ${DRVS_IMAGE:-drvs}
    restart: unless-stopped
    init: true
    command: [node, apps/node-agent/dist/main.js, run]
    # For the control groups and namespaces of DRVMs. Without these the agent limits and isolates less, and says so.
    user: root
    privileged: true
    cgroup: host
    # Containers listen on DRVS_HOST, an address of the machine, where other nodes connect to them.
    network_mode: host
    environment:
      DRVS_API_URL: ${DRVS_API_URL:-https://127.0.0.1:${DRVS_PORT:-3000}}
      DRVS_API_FINGERPRINT: ${DRVS_API_FINGERPRINT:-}
      DRVS_ENROL_TOKEN: ${DRVS_ENROL_TOKEN:-}
      DRVS_NODE_NAME: ${DRVS_NODE_NAME:-}
      DRVS_HOST: ${DRVS_HOST:-127.0.0.1}
      DRVS_PORTS: ${DRVS_PORTS:-20000-29999}
      DRVS_OFFER_CPU: ${DRVS_OFFER_CPU:-}
      DRVS_OFFER_MEMORY_MIB: ${DRVS_OFFER_MEMORY_MIB:-}
      DRVS_OFFER_DISK_GIB: ${DRVS_OFFER_DISK_GIB:-}
      DRVS_OFFER_NETWORK_MBPS: ${DRVS_OFFER_NETWORK_MBPS:-}
      DRVS_DATA: /data
      DRVS_SUSPEND_AT_STOP: "on"
    volumes:
      - node1:/data
    # The containers of DRVMs end with this service, so the agent first saves their programs, within 130 s.
    stop_signal: SIGUSR2
    stop_grace_period: 3m

volumes:
  node1:
