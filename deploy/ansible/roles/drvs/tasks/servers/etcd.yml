- name: Create the folders for the units' settings
  ansible.builtin.file:
    path: /etc/systemd/system/{{ item }}.service.d
    state: directory
    mode: "0755"
  loop: [etcd, patroni]

- name: Configure the units of etcd and Patroni
  ansible.builtin.template:
    src: servers/{{ item }}-unit.conf.j2
    dest: /etc/systemd/system/{{ item }}.service.d/drvs.conf
    mode: "0644"
  loop: [etcd, patroni]

# The database is created only after etcd has formed. From then on, new members join one at a time.
- name: Start etcd
  ansible.builtin.script:
    cmd: >-
      servers/start-etcd.sh {{ drvs_servers_folder }} {{ 'existing' if drvs_has_database else 'new' }} {{ inventory_hostname | quote }}
      {% for host in groups.drvs_server %} {{ host | quote }}={{ drvs_addresses[host] }}{% endfor %}
  throttle: "{{ 1 if drvs_has_database else 0 }}"
  register: drvs_etcd
  changed_when: "'joined' in drvs_etcd.stdout"

- name: Wait for a quorum
  ansible.builtin.script: >-
    servers/wait-for.sh etcd 60 'Open TCP ports {{ drvs_ports.etcd }} and {{ drvs_ports.etcd_peer }} between the servers.'
    http://127.0.0.1:{{ drvs_ports.etcd_health }}/health
  changed_when: false
