# Installs a DRVS cluster: docs/operating/cluster.md. Each step starts from the state that it finds, without handlers,
# so that a second run finishes an interrupted one.
- name: Prepare the machines
  hosts: drvs_server:drvs_pool_server:drvs_nodes
  become: true
  gather_facts: false
  tasks:
    - name: Check the requirements
      ansible.builtin.import_role: { name: drvs, tasks_from: check }
      tags: always
    - name: Install the packages
      ansible.builtin.import_role: { name: drvs, tasks_from: packages }
      tags: packages
    - name: Open the firewall
      ansible.builtin.import_role: { name: drvs, tasks_from: firewall }
      tags: firewall
    - name: Stop if the nodes would have no server or no pool # noqa: run-once[task]
      ansible.builtin.fail:
        msg: The cluster needs {{ missing | join(' and ') }}. Correct the error above, and run the playbook again.
      vars:
        needed: "{{ groups.drvs_server + groups.drvs_pool_server | default([]) }}"
        missing: "{{ ansible_play_hosts_all | difference(ansible_play_hosts) | intersect(needed) }}"
      when: missing | length > 0
      run_once: true
      tags: always

- name: Set up the server and the gateway
  hosts: drvs_server
  become: true
  gather_facts: false
  any_errors_fatal: true
  tags: server
  tasks:
    - name: Set up what several servers share
      ansible.builtin.import_role: { name: drvs, tasks_from: several-servers }
      when: drvs_has_several_servers
    - name: Start the server
      ansible.builtin.import_role: { name: drvs, tasks_from: server }
    - name: Serve the virtual address
      ansible.builtin.import_role: { name: drvs, tasks_from: virtual-address }
      when: drvs_has_several_servers

- name: Set up the NFS server
  hosts: drvs_pool_server
  become: true
  gather_facts: false
  tags: pool
  tasks:
    - name: Export the pool
      ansible.builtin.import_role: { name: drvs, tasks_from: export }

- name: Set up the nodes
  hosts: drvs_nodes
  become: true
  gather_facts: false
  tasks:
    - name: Mount the pool
      ansible.builtin.import_role: { name: drvs, tasks_from: mount }
      tags: pool
    - name: Join the cluster
      ansible.builtin.import_role: { name: drvs, tasks_from: join }
      tags: join

- name: Set up backups
  hosts: drvs_server
  become: true
  gather_facts: false
  any_errors_fatal: true
  tags: backups
  tasks:
    - name: Set the repository and the schedule
      ansible.builtin.import_role: { name: drvs, tasks_from: backups }

- name: Try the cluster
  hosts: drvs_server[0]
  become: true
  gather_facts: false
  tags: verify
  tasks:
    - name: Move a task and run a job
      ansible.builtin.import_role: { name: drvs, tasks_from: verify }
