# Values that follow from the inventory. None depends on another host's facts, since that host may be down.
drvs_is_server: "{{ 'drvs_server' in group_names }}"
drvs_is_node: "{{ 'drvs_nodes' in group_names }}"
drvs_is_pool_server: "{{ 'drvs_pool_server' in group_names }}"
drvs_server_host: "{{ groups.drvs_server | first }}"

drvs_addresses: >-
  {%- set found = {} -%}
  {%- for host in groups.all -%}
  {%- set _ = found.update({host: hostvars[host].drvs_address | default(hostvars[host].ansible_host | default(host))}) -%}
  {%- endfor -%}
  {{ found }}
drvs_node_addresses: "{{ groups.drvs_nodes | map('extract', drvs_addresses) | sort }}"
drvs_server_address: "{{ drvs_addresses[drvs_server_host] }}"

drvs_server_values: "{{ hostvars[drvs_server_host].drvs_server_settings | default({}) }}"
drvs_ports:
  api: "{{ drvs_server_values.PORT | default(3000) }}"
  api_link: "{{ drvs_server_values.DRVS_LINK_PORT | default(3004) }}"
  ssh: "{{ drvs_server_values.DRVS_SSH_PORT | default(2222) }}"
  gateway: "{{ drvs_server_values.DRVS_GATEWAY_PORT | default(3002) }}"
  gateway_link: "{{ drvs_server_values.DRVS_GATEWAY_LINK_PORT | default(3003) }}"
  applications: '{{ drvs_server_values.DRVS_APPLICATIONS_URL | default("") | regex_findall(":([0-9]+-[0-9]+)/?$") }}'
  nodes: "{{ drvs_agent_settings.DRVS_PORTS | default('20000-29999') }}"

drvs_pool_host: "{{ groups.drvs_pool_server | default([]) | first | default('') }}"
drvs_export: >-
  {{ drvs_addresses[drvs_pool_host] ~ ':' ~ hostvars[drvs_pool_host].drvs_pool_folder | default(drvs_pool_folder)
     if drvs_pool_host else drvs_pool_source }}

drvs_quota_command: /usr/local/sbin/drvs-pool-quota
# Neither the pool nor backups may share a file system with these.
drvs_system_folders: [/, /var/lib/postgresql, /var/lib/drvs-server]
drvs_pool_remedy: >-
  Give the pool a file system of its own, as with an empty disk in drvs_pool_device. docs/operating/cluster.md tells how to move a pool.
drvs_backup_location: "{{ drvs_backup_repository | default('', true) | regex_replace('/+$', '') }}"

drvs_architecture: "{{ {'x86_64': 'amd64', 'aarch64': 'arm64'}[ansible_facts.architecture] | default(ansible_facts.architecture) }}"
drvs_package_names: "{{ ['drvs-nodejs'] * (drvs_is_server or drvs_is_node) + ['drvs', 'drvs-server'] * drvs_is_server + ['drvs-agent'] * drvs_is_node }}"
drvs_package_files: >-
  {%- set found = {} -%}
  {%- for name in drvs_package_names -%}
  {%- set prefix = drvs_packages ~ '/' ~ name ~ '_*_' -%}
  {%- set _ = found.update({name: query('fileglob', prefix ~ drvs_architecture ~ '.deb', prefix ~ 'all.deb')}) -%}
  {%- endfor -%}
  {{ found }}
drvs_package_cache: /var/cache/drvs-packages
# What drvs-agent recommends, without all that these recommend in turn.
drvs_agent_recommends:
  - dbus
  - ca-certificates
  - iproute2
  - nftables
  - conntrack
  - iputils-arping
  - slirp4netns
  - wireguard-tools
  - e2fsprogs
  - squashfs-tools
  - openssh-sftp-server
  - skopeo
  - xz-utils
  - bzip2
  - zstd

drvs_cli_environment:
  DRVS_CONFIG: /etc/drvs/playbook.json
drvs_check_drvm: drvs-playbook-check
