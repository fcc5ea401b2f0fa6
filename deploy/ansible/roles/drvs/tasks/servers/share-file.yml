# Copies drvs_file.path to the servers that lack it, and never replaces it. If none has it, it gets the output of drvs_file.generator.
- name: Read the shared file, or generate its content
  ansible.builtin.command:
    argv:
      - bash
      - -ec
      - set -o pipefail; if [ -e "$0" ]; then base64 -w0 "$0"; echo kept >&2; else eval "$1" | base64 -w0; fi
      - "{{ drvs_file.path }}"
      - "{{ drvs_file.generator }}"
  register: drvs_candidate
  changed_when: false
  check_mode: false
  no_log: true

- name: Choose the content for all servers
  ansible.builtin.set_fact:
    drvs_shared_content: "{{ (candidates | selectattr('stderr_lines', 'contains', 'kept') | list + candidates) | map(attribute='stdout') | first }}"
  vars:
    candidates: "{{ groups.drvs_server | map('extract', hostvars, 'drvs_candidate') | list }}"
  no_log: true

- name: Write the shared file
  ansible.builtin.command:
    argv:
      - sh
      - -ec
      - umask 077; base64 -d >"$0.new"; chown "$1:" "$0.new"; sync "$0.new"; mv "$0.new" "$0"
      - "{{ drvs_file.path }}"
      - "{{ drvs_file.owner }}"
    stdin: "{{ drvs_shared_content }}"
    creates: "{{ drvs_file.path }}"
  no_log: true
