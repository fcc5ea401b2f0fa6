- name: Survey the server
  ansible.builtin.script: >-
    servers/survey.sh {{ drvs_servers_folder }} {{ drvs_secret_file | quote }} {{ drvs_database_folder }} {{ drvs_database_location | quote }}
    {{ drvs_address }} {{ drvs_virtual_address }}
  register: drvs_survey_output
  changed_when: false
  check_mode: false

- name: Keep the survey
  ansible.builtin.set_fact:
    drvs_survey: "{{ drvs_survey_output.stdout | from_json }}"

# With a server missing, servers/require-all.yml stops all that depends on these checks.
- name: Check that the servers can form one installation
  ansible.builtin.assert:
    that: drvs_problems == ''
    fail_msg: "{{ drvs_problems }}"
    quiet: true
  vars:
    drvs_problems: "{{ lookup('template', 'servers/state-problems.j2') | default('', true) | trim }}"
  when: drvs_surveys | length == groups.drvs_server | length
