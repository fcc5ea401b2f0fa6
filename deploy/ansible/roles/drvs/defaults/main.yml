# Set these in the inventory.

# The folder with the output of `npm run deb`, on the machine that runs Ansible.
drvs_packages: "{{ playbook_dir }}/../../dist/debian"
# Replace installed DRVS packages with those of another version.
drvs_upgrade: false

# Per host: its IP address within the cluster, if ansible_host is a name or another address.
drvs_address: "{{ ansible_host | default(inventory_hostname) }}"

# Required with several servers: a free IPv4 address in their subnet, which people and nodes use (docs/operating/several-servers.md).
drvs_virtual_address: ""
# The VRRP router id of that address, from 1 to 255. No other virtual router in the subnet may have it.
drvs_virtual_router_id: "{{ drvs_virtual_address.split('.') | last }}"
# To turn one server into several: the host whose database they take over. Give it once, with -e.
drvs_copy_database_from: ""
# Let one of several servers export the pool, although its loss then stops all work.
drvs_allow_pool_on_server: false

# The first department. The final checks run in it.
drvs_department: general

# Required: where backups go. A folder of the server on another file system than the database and the pool, or s3:https://HOST/BUCKET.
drvs_backup_repository: ""
# S3 needs RESTIC_PASSWORD, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Keep a copy of the password outside the cluster.
drvs_backup_secrets: {}
# When all DRVMs and the control plane are backed up, in UTC. A schedule that the cluster already has stays.
drvs_backup_schedule: 0 3 * * *

# Lines of /etc/drvs/server.conf and /etc/drvs/agent.conf, such as {DATABASE_URL: postgresql://…} or {DRVS_SCRATCH: /scratch}.
# A line that you remove here stays in the file.
drvs_server_settings: {}
drvs_agent_settings: {}

# A supra-administrator's API token. The default is the one that the server wrote at its first start.
drvs_token: ""

# More packages for the nodes. Jobs can use them, and guests need [qemu-system-x86, qemu-utils].
drvs_node_packages: []

# Where the nodes have the storage pool.
drvs_pool_mount: /mnt/pool
# An existing NFS export, as SERVER:/PATH. Without it and without the group drvs_pool_server, you mount the pool yourself.
drvs_pool_source: ""
drvs_pool_options: vers=4.2,hard,lookupcache=positive
# The folder that the host in drvs_pool_server exports.
drvs_pool_folder: /srv/drvs-pool
# An empty disk of that host, such as /dev/disk/by-id/…, which gets XFS and is mounted on that folder.
# Without it, mount a file system for the pool alone there, with the option prjquota.
drvs_pool_device: ""

# The ports are opened wherever firewalld runs. true also installs and starts it.
drvs_firewalld: false
