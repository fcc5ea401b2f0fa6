- name: Prepare the pool's disk
  when: drvs_pool_device != ''
  block:
    - name: Look for data on the disk
      ansible.builtin.command:
        argv: [wipefs, --no-act, --noheadings, --output, "TYPE,LABEL", "{{ drvs_pool_device }}"]
      register: drvs_signatures
      changed_when: false
      check_mode: false

    - name: Refuse a disk that holds something else
      ansible.builtin.fail:
        msg: >-
          {{ drvs_pool_device }} of {{ inventory_hostname }} is not empty ({{ drvs_signatures.stdout.split() | join(' ') }}), and was left alone.
          Name an empty disk in drvs_pool_device, or mount this one on {{ drvs_pool_folder }} yourself and remove that variable.
      when: drvs_signatures.stdout.split() not in [[], ['xfs', 'drvs-pool']]

    # Files below the mount point would disappear from the pool.
    - name: Check that the disk hides no files
      ansible.builtin.script: prepare-mount-point.sh {{ drvs_pool_folder | quote }} {{ drvs_pool_device | quote }}
      register: drvs_disk
      changed_when: false

    - name: Create the file system
      ansible.builtin.command:
        argv: [mkfs.xfs, -q, -L, drvs-pool, "{{ drvs_pool_device }}"]
      changed_when: true
      when: drvs_signatures.stdout == ''

    - name: Mount the disk at every boot
      ansible.builtin.lineinfile:
        path: /etc/fstab
        regexp: '^[^#\s]+\s+{{ drvs_pool_folder | regex_escape }}\s'
        line: LABEL=drvs-pool {{ drvs_pool_folder }} xfs prjquota,nofail 0 0

    - name: Mount the disk # noqa: command-instead-of-module
      ansible.builtin.command:
        argv: [mount, -o, prjquota, "{{ drvs_pool_device }}", "{{ drvs_pool_folder }}"]
      changed_when: true
      when: "'is free' in drvs_disk.stdout | default('')"

- name: Create the folders
  ansible.builtin.file:
    path: "{{ item }}"
    state: directory
    mode: "0755"
  loop: ["{{ drvs_pool_folder }}", /etc/exports.d]

- name: Export the pool to the nodes
  ansible.builtin.template:
    src: drvs.exports.j2
    dest: /etc/exports.d/drvs.exports
    mode: "0644"

- name: Start the NFS server
  ansible.builtin.systemd:
    name: nfs-server
    state: started
    enabled: true

- name: Load the export
  ansible.builtin.script: apply-once.sh /etc/exports.d/drvs.exports exportfs -r
  register: drvs_exported
  changed_when: "'applied' in drvs_exported.stdout"
