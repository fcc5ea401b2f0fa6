# Lets the node of docker-compose.node.yml run linux DRVMs (docs/operating/compose.md). With DRVS_POOL in .env too:
#
#   docker compose -f docker-compose.node.yml -f docker-compose.linux.yml up -d --build
services:
  agent:
    build:
      target: linux-node
      args:
        MICROMAMBA_IMAGE: ${DRVS_MICROMAMBA_IMAGE:-mambaorg/micromamba:2}
    image: ${DRVS_LINUX_IMAGE:-drvs-linux}
    environment:
      DRVS_POOL: /pool
    volumes:
      - type: bind
        source: ${DRVS_POOL:?set it in .env to the folder of the storage pool}
        target: /pool
        # The agent also sees a pool that the host mounts after the container has started.
        bind: { propagation: rslave, create_host_path: false }
    # The state of running slices must not outlast them.
    tmpfs:
      - /run:exec,dev,mode=755
