# A server that is not seen may hold the only database or secret.
- name: Refuse to go on without all servers
  ansible.builtin.fail:
    msg: >-
      The servers are set up and upgraded together, and this run lacks {{ missing | join(', ') }}.
      Correct the error above, or add them to --limit. docs/operating/several-servers.md tells how to replace a lost server.
  vars:
    missing: "{{ groups.drvs_server | reject('in', ansible_play_hosts) | list }}"
  when: missing | length > 0
