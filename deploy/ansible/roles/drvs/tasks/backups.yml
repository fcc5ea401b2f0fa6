- name: Prepare the folder of the repository
  when: drvs_backup_location is match('/')
  block:
    - name: Check that the repository has a file system of its own
      ansible.builtin.script: >-
        check-apart.sh {{ drvs_backup_location | quote }} 'Mount another disk or a file server there, or name S3 in drvs_backup_repository.'
        {{ (drvs_system_folders + [drvs_pool_folder, drvs_pool_mount]) | map('quote') | join(' ') }}
      changed_when: false

    - name: Look for the folder
      ansible.builtin.stat:
        path: "{{ drvs_backup_location }}"
      register: drvs_backup_folder

    # A folder that exists may hold other things, and keeps its owner.
    - name: Create the folder
      ansible.builtin.file:
        path: "{{ drvs_backup_location }}"
        state: directory
        owner: drvs-server
        mode: "0700"
      when: not drvs_backup_folder.stat.exists
      throttle: 1

    - name: Check that all servers share the folder
      ansible.builtin.import_tasks: servers/backup-folder.yml
      when: drvs_has_several_servers and not ansible_check_mode

- name: Use the command line
  environment: "{{ drvs_cli_environment }}"
  when: inventory_hostname == ansible_play_hosts | first
  block:
    - name: Read the repository
      ansible.builtin.command: drvs backup repository show --json
      register: drvs_repository
      changed_when: false
      check_mode: false

    # Through standard input, because Ansible puts a task's environment on a command line, which every user can read.
    - name: Set the repository
      ansible.builtin.command:
        argv:
          [sh, -ac, 'eval "$(cat)"; exec drvs backup repository set "$1"', sh, "{{ drvs_backup_location }}"]
        stdin: |
          {% for name, value in drvs_backup_secrets.items() %}
          {{ name }}={{ value | string | quote }}
          {% endfor %}
      register: drvs_set
      changed_when: true
      failed_when: false
      no_log: true
      when: (drvs_repository.stdout | from_json).location != drvs_backup_location

    - name: Report a repository that cannot be used
      ansible.builtin.fail:
        msg: >-
          {{ drvs_set.stderr }} Correct drvs_backup_repository or drvs_backup_secrets.
          A folder must be writable by the user drvs-server; the playbook creates one that does not exist.
      when: drvs_set.rc | default(0) != 0

    - name: Read the schedule
      ansible.builtin.command: drvs backup schedule --json
      register: drvs_schedule
      changed_when: false
      check_mode: false

    - name: Schedule backups of all DRVMs
      ansible.builtin.command:
        argv: [drvs, backup, schedule, "{{ drvs_backup_schedule }}"]
      changed_when: true
      when: drvs_schedule.stdout | trim == 'null'
