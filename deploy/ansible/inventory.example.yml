# Copy this file to inventory.yml. roles/drvs/defaults/main.yml describes all variables.
all:
  vars:
    ansible_user: admin # signs in by ssh, and may use sudo
    drvs_department: physics
  children:
    drvs_server:
      hosts:
        head:
          ansible_host: 10.0.0.1
    drvs_nodes:
      hosts:
        node1:
          ansible_host: 10.0.0.11
        node2:
          ansible_host: 10.0.0.12
    # With an NFS export of your own, remove this group and set drvs_pool_source.
    drvs_pool_server:
      hosts:
        head:
