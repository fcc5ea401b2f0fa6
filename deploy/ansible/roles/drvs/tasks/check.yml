- name: Sign in and read the facts
  ansible.builtin.setup:
    gather_subset: ["!all", "!min", distribution, pkg_mgr, platform, service_mgr]
  register: drvs_facts
  ignore_unreachable: true
  ignore_errors: true

- name: Report a host that cannot be used
  ansible.builtin.fail:
    msg: >-
      Ansible cannot run programs as root on {{ inventory_hostname }}: {{ drvs_facts.msg | default('') | trim | trim('.') }}.
      Correct its ansible_host, ansible_user, ansible_password or ansible_become_password in the inventory. The host needs python3.
  when: drvs_facts is unreachable or drvs_facts is failed

- name: Check the inventory and the system
  ansible.builtin.assert:
    that: drvs_problems == ''
    fail_msg: "{{ drvs_problems }}"
    quiet: true
  vars:
    drvs_problems: "{{ lookup('template', 'problems.j2') | default('', true) | trim }}"

- name: Check what the servers already hold
  ansible.builtin.import_tasks: survey.yml
  when: drvs_is_one_of_several

- name: Check a pool that the playbook does not create
  ansible.builtin.import_tasks: check-pool.yml
  when: drvs_is_pool_server and drvs_pool_device == ''
  tags: pool
