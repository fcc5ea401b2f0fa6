# Any server may run a backup or a restore, and restic's folders admit only their owner.
- name: Probe the folder
  vars:
    as_server: [setpriv, --reuid, drvs-server, --regid, drvs-server, --clear-groups]
  block:
    - name: Create a private folder on one server
      ansible.builtin.command:
        argv: "{{ as_server + ['mktemp', '--directory', drvs_backup_location ~ '/.probe.XXXXXX'] }}"
      run_once: true # noqa: run-once[task]
      register: drvs_probe
      changed_when: false
      failed_when: false

    - name: Write to it on each server
      ansible.builtin.command:
        argv: "{{ as_server + ['touch', drvs_probe.stdout ~ '/.'] }}"
      when: drvs_probe.rc == 0
      register: drvs_touched
      changed_when: false
      failed_when: false

    - name: Remove it
      ansible.builtin.command:
        argv: "{{ as_server + ['rmdir', drvs_probe.stdout] }}"
      run_once: true # noqa: run-once[task]
      changed_when: false
      when: drvs_probe.rc == 0

- name: Refuse a folder that the servers do not share
  ansible.builtin.fail:
    msg: >-
      The user drvs-server of {{ inventory_hostname }} cannot write to the same {{ drvs_backup_location }} as the other servers
      ({{ drvs_probe.stderr or drvs_touched.stderr }}). Mount one file server there on all of them and give that user the same uid everywhere, or use S3.
  when: drvs_probe.rc != 0 or drvs_touched.rc != 0
