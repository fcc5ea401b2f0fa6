- name: Prepare for the server's packages
  when: drvs_new_files | map('basename') | select('match', 'drvs-server_') | list or drvs_new_packages | intersect(['keepalived'] + drvs_patroni_packages)
  block:
    - name: Check that all servers take part
      ansible.builtin.import_tasks: require-all.yml

    - name: Create the folders
      ansible.builtin.file:
        path: "{{ item }}"
        state: directory
        mode: "0755"
      loop:
        [
          "{{ drvs_servers_folder }}",
          /etc/systemd/system/drvs-server.service.d,
          /etc/postgresql-common/createcluster.d,
        ]

    # The package starts the API, which would begin an installation of its own.
    - name: Keep the API from starting without the shared secret
      ansible.builtin.copy:
        content: "# Written by the DRVS playbook.\n[Unit]\nConditionPathExists={{ drvs_secret_file }}\n"
        dest: /etc/systemd/system/drvs-server.service.d/several-servers.conf
        mode: "0644"

    - name: Keep Debian from creating an unused database cluster
      ansible.builtin.copy:
        content: "# Written by the DRVS playbook.\ncreate_main_cluster = false\n"
        dest: /etc/postgresql-common/createcluster.d/drvs.conf
        mode: "0644"
      when: drvs_runs_patroni

    # A file server knows the owner of the backups by number. 950 is far from the numbers that Debian hands out first.
    - name: Give the user drvs-server the same number on all servers
      ansible.builtin.shell: >-
        getent passwd {{ uid }} ||
        useradd --system --user-group --uid {{ uid }} --home-dir /var/lib/drvs-server --shell /usr/sbin/nologin drvs-server
      vars:
        uid: "{{ drvs_surveys.values() | map(attribute='uid') | select | first | default(950) }}"
      changed_when: true
      when: drvs_survey.uid == ''

# The first new API migrates the database, which no older one may use from then on.
- name: Stop the API on all servers before an upgrade
  ansible.builtin.systemd:
    name: drvs-server
    state: stopped
  when: drvs_other_versions | select('match', 'drvs-server_') | list | length > 0
