- name: Check that the pool has a file system of its own
  ansible.builtin.script: >-
    check-apart.sh {{ drvs_pool_folder | quote }} {{ drvs_pool_remedy | quote }} {{ drvs_system_folders | join(' ') }}
  changed_when: false

- name: Check that it enforces quotas
  ansible.builtin.script: check-quotas.sh {{ drvs_pool_folder | quote }}
  changed_when: false
