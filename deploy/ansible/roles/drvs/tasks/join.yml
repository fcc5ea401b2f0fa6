- name: Check the ports of the server
  ansible.builtin.script: check-ports.sh {{ drvs_server_address }} {{ drvs_ports.api }} {{ drvs_ports.api_link }} {{ drvs_ports.gateway_link }}
  changed_when: false

- name: List the nodes of the cluster
  ansible.builtin.command: drvs node list --json
  environment: "{{ drvs_cli_environment }}"
  delegate_to: "{{ drvs_server_host }}"
  run_once: true # noqa: run-once[task]
  register: drvs_members
  changed_when: false
  check_mode: false

- name: Look for the node's credential
  ansible.builtin.stat:
    path: "{{ drvs_agent_settings.DRVS_DATA | default('/var/lib/drvs-agent') }}/credential.json"
    get_checksum: false
  register: drvs_credential

- name: Create a token for a new node
  ansible.builtin.command: drvs node enroll-token --expires 1h --json
  environment: "{{ drvs_cli_environment }}"
  delegate_to: "{{ drvs_server_host }}"
  throttle: 4
  register: drvs_enrolment
  changed_when: true
  when: >-
    not drvs_credential.stat.exists or drvs_agent_settings.DRVS_NODE_NAME | default(ansible_facts.hostname | lower)
    not in drvs_members.stdout | from_json | map(attribute='name')

- name: Look for the quota command
  ansible.builtin.stat:
    path: "{{ drvs_quota_command }}"
    get_checksum: false
  register: drvs_quota

# For a node that has joined, this checks it, and saves changed settings.
- name: Join
  ansible.builtin.command:
    argv:
      - drvs-agent
      - join
      - "{{ 'http' if drvs_server_values.DRVS_TLS | default('on') in ['off', false] else 'https' }}://{{ drvs_server_address }}:{{ drvs_ports.api }}"
      - "{{ (drvs_enrolment.stdout | from_json).token if 'stdout' in drvs_enrolment else 'unused' }}"
  environment: >-
    {{ {'DRVS_HOST': drvs_address, 'DRVS_POOL': drvs_pool_mount}
       | combine({'DRVS_POOL_QUOTA_COMMAND': drvs_quota_command} if drvs_quota.stat.exists else {}, drvs_agent_settings) }}
  register: drvs_join
  changed_when: "'has joined' in drvs_join.stdout or 'was restarted' in drvs_join.stdout"

- name: Report a node that cannot run linux DRVMs
  ansible.builtin.fail:
    msg: "{{ drvs_join.stdout }}"
  when: "'linux: not offered' in drvs_join.stdout | default('')"
