# Values that follow from the inventory. None depends on another host's facts, since that host may be down.
drvs_is_server: "{{ 'drvs_server' in group_names }}"
drvs_is_node: "{{ 'drvs_nodes' in group_names }}"
drvs_is_pool_server: "{{ 'drvs_pool_server' in group_names }}"
drvs_server_host: "{{ groups.drvs_server | first }}"
drvs_has_several_servers: "{{ groups.drvs_server | default([]) | length > 1 }}"
drvs_is_one_of_several: "{{ drvs_is_server and drvs_has_several_servers }}"
drvs_runs_patroni: "{{ drvs_is_one_of_several and 'DATABASE_URL' not in drvs_server_values }}"

drvs_addresses: >-
  {%- set found = {} -%}
  {%- for host in groups.all -%}
  {%- set _ = found.update({host: hostvars[host].drvs_address | default(hostvars[host].ansible_host | default(host))}) -%}
  {%- endfor -%}
  {{ found }}
drvs_node_addresses: "{{ groups.drvs_nodes | map('extract', drvs_addresses) | sort }}"
drvs_server_addresses: "{{ groups.drvs_server | map('extract', drvs_addresses) | list }}"
# Where people and nodes connect.
drvs_server_address: "{{ drvs_virtual_address if drvs_has_several_servers else drvs_addresses[drvs_server_host] }}"

drvs_server_values: "{{ hostvars[drvs_server_host].drvs_server_settings | default({}) }}"
drvs_ports:
  api: "{{ drvs_server_values.PORT | default(3000) }}"
  api_link: "{{ drvs_server_values.DRVS_LINK_PORT | default(3004) }}"
  ssh: "{{ drvs_server_values.DRVS_SSH_PORT | default(2222) }}"
  gateway: "{{ drvs_server_values.DRVS_GATEWAY_PORT | default(3002) }}"
  gateway_link: "{{ drvs_server_values.DRVS_GATEWAY_LINK_PORT | default(3003) }}"
  applications: '{{ drvs_server_values.DRVS_APPLICATIONS_URL | default("") | regex_findall(":([0-9]+-[0-9]+)/?$") }}'
  nodes: "{{ drvs_agent_settings.DRVS_PORTS | default('20000-29999') }}"
  # Not 5432, so that Debian's default cluster can stay as it is.
  database: 5440
  database_proxy: 5441
  patroni: 8008
  etcd: 2379
  etcd_peer: 2380
  etcd_health: 2381

# Several servers. Only tasks that need all of them use the results of survey.yml and several-servers.yml.
drvs_surveys: >-
  {%- set found = {} -%}
  {%- for host in groups.drvs_server if 'drvs_survey' in hostvars[host] -%}
  {%- set _ = found.update({host: hostvars[host].drvs_survey}) -%}
  {%- endfor -%}
  {{ found }}
drvs_has_database: "{{ drvs_surveys.values() | selectattr('database') | list | length > 0 }}"
drvs_servers_folder: /etc/drvs/servers
drvs_secret_file: "{{ drvs_server_settings.DRVS_SECRET_FILE | default(drvs_server_settings.DRVS_DATA | default('/var/lib/drvs-server') ~ '/secret') }}"
drvs_postgres_version: 17
drvs_database_folder: /var/lib/postgresql/drvs
drvs_patroni_packages:
  [
    "postgresql-{{ drvs_postgres_version }}",
    patroni,
    python3-etcd,
    etcd-server,
    etcd-client,
    haproxy,
    openssl,
  ]
# They follow from the key of the servers' authority, so that one file holds all that the servers share for the database.
drvs_passwords:
  api: "{{ ('api ' ~ drvs_authority) | hash('sha256') }}"
  replication: "{{ ('replication ' ~ drvs_authority) | hash('sha256') }}"
  superuser: "{{ ('superuser ' ~ drvs_authority) | hash('sha256') }}"
drvs_database_location: "127.0.0.1:{{ drvs_ports.database_proxy }}/drvs-server?sslrootcert={{ drvs_servers_folder }}/authority.crt"
# The inventory's settings, and those that several servers add.
drvs_written_settings: >-
  {{ drvs_server_settings | combine(
     {'DRVS_TLS_NAMES': [drvs_virtual_address, drvs_server_settings.get('DRVS_TLS_NAMES')] | select | join(',')} if drvs_has_several_servers else {},
     {'DRVS_SERVERS': ([inventory_hostname] + groups.drvs_server | reject('eq', inventory_hostname) | sort) | join(',')} if drvs_has_several_servers else {},
     {'DATABASE_URL': 'postgresql://drvs-server:' ~ drvs_passwords.api ~ '@' ~ drvs_database_location} if drvs_runs_patroni else {}) }}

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
