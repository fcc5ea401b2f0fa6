- name: Check that all servers take part
  ansible.builtin.import_tasks: servers/require-all.yml

- name: Check that no other machine has the virtual address
  ansible.builtin.command: arping -D -c 2 -I {{ drvs_survey.interface }} {{ drvs_virtual_address }}
  register: drvs_arping
  changed_when: false
  failed_when: false
  when: drvs_surveys.values() | selectattr('serves_address') | list | length == 0

- name: Refuse an address that is in use
  ansible.builtin.fail:
    msg: "{{ drvs_virtual_address }} is in use: {{ drvs_arping.stdout_lines | select('search', 'reply') | first }}. Set drvs_virtual_address to a free address."
  when: "'reply' in drvs_arping.stdout | default('')"

- name: Set up the replicated database
  when: drvs_runs_patroni
  block:
    - name: Issue the certificates
      ansible.builtin.import_tasks: servers/certificates.yml
    - name: Set up etcd
      ansible.builtin.import_tasks: servers/etcd.yml
    - name: Set up Patroni and HAProxy
      ansible.builtin.import_tasks: servers/database.yml
