- name: Mount the NFS export
  when: drvs_export != ''
  block:
    - name: Check the mount point
      ansible.builtin.script: prepare-mount-point.sh {{ drvs_pool_mount | quote }} {{ drvs_export | quote }}
      register: drvs_mount_point
      changed_when: false

    - name: Mount the pool now
      ansible.builtin.command:
        cmd: timeout 120 mount -t nfs -o {{ drvs_pool_options | quote }},retry=0 {{ drvs_export | quote }} {{ drvs_pool_mount | quote }}
      register: drvs_mount
      changed_when: drvs_mount.rc == 0
      failed_when: false
      when: "'is free' in drvs_mount_point.stdout | default('')"

    - name: Report a failed mount
      ansible.builtin.fail:
        msg: >-
          {{ inventory_hostname }} cannot mount {{ drvs_export }}: {{ drvs_mount.stderr | default('no response', true) }}.
          Export it to {{ drvs_address }} with NFS 4.2, and open TCP port 2049 of the file server.
      when: drvs_mount.rc | default(0) != 0

    # bg keeps trying after a power cut, when the file server starts last. The containers stop before the pool is unmounted.
    - name: Mount the pool at every boot
      ansible.builtin.lineinfile:
        path: /etc/fstab
        regexp: '^[^#\s]+\s+{{ drvs_pool_mount | regex_escape }}\s'
        line: "{{ drvs_export }} {{ drvs_pool_mount }} nfs {{ drvs_pool_options }},bg,x-systemd.before=drvs-containers.service 0 0"

- name: Check that root can give files away in the pool
  ansible.builtin.script: probe-pool.sh {{ drvs_pool_mount | quote }}
  changed_when: false

- name: Check that the pool cannot fill the database's file system
  ansible.builtin.script: >-
    check-apart.sh {{ drvs_pool_mount | quote }} {{ drvs_pool_remedy | quote }} {{ drvs_system_folders | join(' ') }}
  changed_when: false

- name: Install the program that asks the file server for quotas
  ansible.builtin.copy:
    src: drvs-pool-quota
    dest: "{{ drvs_quota_command }}"
    mode: "0755"
  when: drvs_pool_host != ''

- name: Make the folder a storage pool
  ansible.builtin.command:
    argv: [drvs-agent, init-pool, "{{ drvs_pool_mount }}"]
    creates: "{{ drvs_pool_mount }}/drvs-pool.json"
  throttle: 1
