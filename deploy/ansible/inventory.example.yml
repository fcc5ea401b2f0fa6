# Copy this file to inventory.yml. roles/drvs/defaults/main.yml describes all variables.
all:
  vars:
    ansible_user: admin # signs in by ssh, and may use sudo
    drvs_department: physics
    # A new folder on another disk or a file server that head has mounted, or s3:https://HOST/BUCKET.
    drvs_backup_repository: /mnt/nas/drvs
  children:
    # For several servers, see docs/operating/several-servers.md.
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
          # An empty disk for the pool alone. It gets XFS with quotas.
          drvs_pool_device: /dev/disk/by-id/EMPTY-DISK
