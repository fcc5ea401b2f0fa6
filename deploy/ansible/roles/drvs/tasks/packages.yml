# An interrupted run may have left its dpkg running, or half done.
- name: Finish an interrupted installation
  ansible.builtin.command: dpkg --configure --pending
  environment: { DEBIAN_FRONTEND: noninteractive, LC_ALL: C }
  register: drvs_dpkg
  until: "'locked by' not in drvs_dpkg.stderr"
  retries: 360
  delay: 5
  changed_when: drvs_dpkg.stdout != ''
  # apt repairs a package that is only half unpacked.
  failed_when: "'locked by' in drvs_dpkg.stderr"

- name: List the installed packages
  ansible.builtin.command:
    argv: [dpkg-query, --show, '--showformat=${db:Status-Status} ${Package}_${Version}_${Architecture}.deb\n']
  register: drvs_status
  changed_when: false
  check_mode: false

- name: Find the packages to install
  ansible.builtin.set_fact:
    drvs_new_files: >-
      {%- set new = [] -%}
      {%- for file in drvs_package_files.values() | flatten if file | basename not in installed -%}
      {%- set _ = new.append(file) -%}
      {%- endfor -%}
      {{ new }}
    drvs_new_packages: "{{ wanted | reject('in', names) | unique }}"
    drvs_other_versions: >-
      {{ installed | select('match', '(' ~ drvs_package_names | join('|') ~ ')_')
         | reject('in', drvs_package_files.values() | flatten | map('basename') | list) | list }}
  vars:
    installed: "{{ drvs_status.stdout_lines | select('match', 'installed ') | map('replace', 'installed ', '') | list }}"
    names: "{{ installed | map('regex_replace', '_.*', '') | list }}"
    needs_postgres: "{{ drvs_is_server and 'DATABASE_URL' not in drvs_server_settings and not names | select('match', 'postgresql-[0-9]+$') | list }}"
    wanted: >-
      {{ ['ca-certificates', 'curl', 'ipmitool', 'postgresql-client', 'restic'] * drvs_is_server
         + ['postgresql'] * (needs_postgres and not drvs_has_several_servers)
         + ['keepalived', 'iputils-arping'] * drvs_is_one_of_several
         + drvs_patroni_packages * drvs_runs_patroni
         + ['nfs-kernel-server', 'quota', 'e2fsprogs'] * drvs_is_pool_server
         + ['xfsprogs'] * (drvs_is_pool_server and drvs_pool_device != '')
         + (drvs_agent_recommends + drvs_node_packages) * drvs_is_node
         + ['nfs-common'] * (drvs_is_node and drvs_export != '')
         + ['firewalld'] * drvs_firewalld | bool }}

- name: Refuse an upgrade that was not asked for
  ansible.builtin.fail:
    msg: >-
      {{ inventory_hostname }} has {{ drvs_other_versions | join(', ') }}, and {{ drvs_packages }} has another version.
      To upgrade, make a backup and run again with -e drvs_upgrade=true (docs/operating/upgrade.md).
  when: drvs_other_versions | length > 0 and not drvs_upgrade | bool

- name: Install what is missing
  when: (drvs_new_files + drvs_new_packages) | length > 0
  environment: { DEBIAN_FRONTEND: noninteractive, LC_ALL: C }
  block:
    # The apt module cannot install files that depend on each other, and needs python3-apt.
    - name: Update the package lists # noqa: command-instead-of-module
      ansible.builtin.command: apt-get update
      changed_when: true

    - name: Find the version of PostgreSQL that apt offers
      ansible.builtin.command: apt-cache show --no-all-versions postgresql
      register: drvs_postgres
      changed_when: false
      when: "'postgresql' in drvs_new_packages"

    - name: Refuse a PostgreSQL that is too old
      ansible.builtin.fail:
        msg: >-
          apt offers PostgreSQL {{ major }} to {{ inventory_hostname }}, and DRVS needs 15 or later.
          Install a newer one first, or set DATABASE_URL in drvs_server_settings.
      vars:
        major: "{{ drvs_postgres.stdout | regex_findall('Version: ([0-9]+)') | first }}"
      when: drvs_postgres is not skipped and major | int < 15

    - name: Copy the DRVS packages
      ansible.builtin.copy:
        src: "{{ item }}"
        dest: "{{ drvs_package_cache }}/"
        mode: "0644"
      loop: "{{ drvs_new_files }}"
      loop_control: { label: "{{ item | basename }}" }

    - name: Prepare one of several servers
      ansible.builtin.import_tasks: servers/before-packages.yml
      when: drvs_is_one_of_several

    - name: Install the packages
      ansible.builtin.command:
        argv: >-
          {{ ['apt-get', 'install', '-qq', '--no-install-recommends', '--no-remove', '-oDPkg::Lock::Timeout=600', '-oDPkg::Use-Pty=0']
             + drvs_new_packages + drvs_new_files | map('basename') | map('regex_replace', '^', drvs_package_cache ~ '/') | list }}
      changed_when: true

- name: Remove the copies
  ansible.builtin.file:
    path: "{{ drvs_package_cache }}"
    state: absent
