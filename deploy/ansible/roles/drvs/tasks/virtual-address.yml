- name: Sign in on each server with the same token
  ansible.builtin.command: drvs node list --json
  environment: "{{ drvs_cli_environment }}"
  register: drvs_signed_in
  changed_when: false
  failed_when: false

- name: Refuse servers that do not share a database
  ansible.builtin.fail:
    msg: >-
      {{ inventory_hostname }} does not accept the playbook's token: {{ drvs_signed_in.stderr }}
      DATABASE_URL must lead all servers to the same database, and drvs_token must be valid in it.
  when: drvs_signed_in.rc | default(0) != 0

- name: Configure keepalived
  ansible.builtin.template:
    src: servers/keepalived.conf.j2
    dest: /etc/keepalived/keepalived.conf
    mode: "0644"

- name: Load keepalived's settings
  ansible.builtin.script: apply-once.sh /etc/keepalived/keepalived.conf systemctl reload-or-restart keepalived
  register: drvs_keepalived
  changed_when: "'applied' in drvs_keepalived.stdout"

- name: Start keepalived
  ansible.builtin.systemd:
    name: keepalived
    state: started
    enabled: true

- name: Wait until a server has the virtual address
  ansible.builtin.wait_for:
    host: "{{ drvs_virtual_address }}"
    port: "{{ drvs_ports.api }}"
    timeout: 60
    msg: No server responds at {{ drvs_virtual_address }}. `journalctl -u keepalived` has the cause.

# Servers that do not hear each other all take it.
- name: See whether this server has it
  ansible.builtin.command: ip -oneline address show to {{ drvs_virtual_address }}/32
  register: drvs_holding
  changed_when: false
  check_mode: false

- name: Report an address that several servers have
  ansible.builtin.fail:
    msg: "{{ holders | join(' and ') }} have {{ drvs_virtual_address }} at once. Let VRRP (IP protocol 112) pass between the servers."
  vars:
    holders: "{{ groups.drvs_server | zip(groups.drvs_server | map('extract', hostvars, ['drvs_holding', 'stdout'])) | selectattr('1') | map('first') | list }}"
  when: holders | length > 1
