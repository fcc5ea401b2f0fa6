- name: Configure the server
  ansible.builtin.import_tasks: settings.yml

- name: Give all servers the same secret
  ansible.builtin.import_tasks: servers/share-file.yml
  vars:
    drvs_file: { path: "{{ drvs_secret_file }}", owner: drvs-server, generator: head -c 32 /dev/urandom }
  when: drvs_has_several_servers

- name: Restart the server with changed settings
  ansible.builtin.script: apply-once.sh /etc/drvs/server.conf sh -c 'drvs-server check && systemctl restart drvs-server'
  register: drvs_restart
  changed_when: "'applied' in drvs_restart.stdout"
  when: drvs_written_settings | length > 0

- name: Start the server
  ansible.builtin.systemd:
    name: drvs-server
    state: started
    enabled: true

- name: Wait until the server is ready
  ansible.builtin.script: wait-for-server.sh {{ drvs_ports.api }}
  register: drvs_ready
  changed_when: false
  failed_when: false

- name: Report a server that does not start
  ansible.builtin.fail:
    msg: |-
      The server does not start on {{ inventory_hostname }}:
      {% for line in drvs_ready.stdout_lines %}
      {{ line }}
      {% endfor %}
      Correct the cause, or drvs_server_settings in the inventory, and run the playbook again.
  when: drvs_ready.rc | default(0) != 0

- name: Read the token of the first start
  ansible.builtin.slurp:
    src: "{{ drvs_server_settings.DRVS_BOOTSTRAP_FILE | default('/var/lib/drvs-server/bootstrap.json') }}"
  register: drvs_bootstrap
  failed_when: false
  no_log: true
  when: drvs_token == ''

# Of several servers, only the one that started first has the file.
- name: Find the server that has it
  ansible.builtin.set_fact:
    drvs_first_server: "{{ ansible_play_hosts | zip(results) | selectattr('1.content', 'defined') | map('first') | first | default('') }}"
  vars:
    results: "{{ ansible_play_hosts | map('extract', hostvars, 'drvs_bootstrap') }}"

- name: Report a missing token
  ansible.builtin.fail:
    msg: >-
      {{ inventory_hostname }} has no bootstrap.json, so the playbook cannot sign in.
      Set drvs_token to the output of `drvs token create playbook --role supra-admin`.
  when: drvs_token == '' and drvs_first_server == ''

- name: Sign the playbook in
  ansible.builtin.copy:
    dest: "{{ drvs_cli_environment.DRVS_CONFIG }}"
    content: "{{ {'url': 'http://127.0.0.1:' ~ drvs_ports.api, 'token': token} | to_json }}\n"
    mode: "0600"
  vars:
    token: "{{ drvs_token or (hostvars[drvs_first_server].drvs_bootstrap.content | b64decode | from_json).token }}"
  no_log: true
