- name: Configure HAProxy
  ansible.builtin.template:
    src: servers/haproxy.cfg.j2
    dest: /etc/haproxy/haproxy.cfg
    mode: "0644"
    validate: haproxy -c -f %s

- name: Load HAProxy's settings
  ansible.builtin.script: apply-once.sh /etc/haproxy/haproxy.cfg systemctl reload-or-restart haproxy
  register: drvs_haproxy
  changed_when: "'applied' in drvs_haproxy.stdout"

- name: Create the database on one server
  when: not drvs_has_database and inventory_hostname == drvs_copy_database_from | default(drvs_server_host, true)
  block:
    # From here on, not even a reboot lets the API write to the former database.
    - name: Point the API at the new database
      ansible.builtin.import_tasks: ../settings.yml

    - name: Stop the API
      ansible.builtin.systemd:
        name: drvs-server
        state: stopped

    - name: Write the roles and the first settings of Patroni
      ansible.builtin.template:
        src: servers/{{ item }}.j2
        dest: "{{ drvs_servers_folder }}/{{ item }}"
        owner: postgres
        mode: "0600"
      loop: [roles.sql, patroni.dynamic.json]
      diff: false

    - name: Create the data folder
      ansible.builtin.script: >-
        servers/create-database.sh {{ drvs_servers_folder }} {{ drvs_database_folder }} {{ drvs_postgres_version }}
        {{ 'copy' if drvs_copy_database_from else 'empty' }}

- name: Configure Patroni
  ansible.builtin.template:
    src: servers/patroni.yml.j2
    dest: /etc/patroni/config.yml
    group: postgres
    mode: "0640"
  diff: false

- name: Load Patroni's settings
  ansible.builtin.script: apply-once.sh /etc/patroni/config.yml systemctl reload-or-restart patroni
  register: drvs_patroni
  changed_when: "'applied' in drvs_patroni.stdout"

- name: Start Patroni and HAProxy
  ansible.builtin.systemd:
    name: "{{ item }}"
    state: started
    enabled: true
  loop: [patroni, haproxy]

- name: Wait until the server is the primary or a synchronous replica
  ansible.builtin.script: >-
    servers/wait-for.sh patroni 600
    'Open TCP ports {{ drvs_ports.database }} and {{ drvs_ports.patroni }} between the servers. If it is still copying the database, run the playbook again.'
    {{ patroni }}/primary {{ patroni }}/quorum {{ patroni }}/synchronous
  vars:
    patroni: https://{{ drvs_address }}:{{ drvs_ports.patroni }}
  environment:
    CURL_CA_BUNDLE: "{{ drvs_servers_folder }}/authority.crt"
  changed_when: false
