- name: Use the command line
  environment: "{{ drvs_cli_environment }}"
  when: not ansible_check_mode
  block:
    - name: Wait for the burn-in check of the nodes
      ansible.builtin.command: drvs node list --json
      register: drvs_list
      until: >-
        drvs_list.rc != 0 or
        drvs_list.stdout | from_json | selectattr('state', '==', 'up') | selectattr('probation', '==', 'pending') | list | length == 0
      retries: 60
      delay: 5
      changed_when: false

    - name: Report nodes that failed it
      ansible.builtin.fail:
        msg: >-
          {{ names | join(', ') }} failed the burn-in check. `drvs node show NODE` has the cause, and `drvs node accept NODE` uses the node anyway.
      vars:
        names: "{{ drvs_list.stdout | from_json | selectattr('probation', '==', 'failed') | map(attribute='name') | list }}"
      when: names | length > 0

    - name: List the departments
      ansible.builtin.command: drvs tenant list --json
      register: drvs_departments
      changed_when: false

    - name: Create the first department
      ansible.builtin.command:
        argv: [drvs, tenant, create, "{{ drvs_department }}"]
      changed_when: true
      when: drvs_department not in drvs_departments.stdout | from_json | map(attribute='name')

    - name: Run drvs doctor, which moves a task around the nodes
      ansible.builtin.command:
        argv: [drvs, doctor, --move, "{{ drvs_department }}", --json]
      register: drvs_doctor
      changed_when: false
      failed_when: "'findings' not in drvs_doctor.stdout"

    # Blocked UDP is only a warning for doctor, but jobs on several nodes need it. So is a quota that does not hold.
    - name: Report the findings
      ansible.builtin.assert:
        that: >-
          drvs_doctor.rc == 0 and findings | selectattr('check', '==', 'ports') | list | length == 0
          and findings | selectattr('detail', 'search', 'the quota command') | list | length == 0
        fail_msg: "{{ report }}"
        success_msg: "{{ report }}"
      vars:
        findings: "{{ (drvs_doctor.stdout | from_json).findings | rejectattr('status', '==', 'ok') | list }}"
        report: |-
          doctor has {{ 'passed' if drvs_doctor.rc == 0 else 'failed' }}.
          {% for one in findings %}
          {{ one.status }}: {{ one.check }} of {{ one.subject }}: {{ one.detail }}. {{ one.remedy | default('', true) }}
          {% endfor %}

    - name: Run a Slurm script in a temporary DRVM
      ansible.builtin.script: first-job.sh {{ drvs_department | quote }} {{ drvs_check_drvm }} {{ [groups.drvs_nodes | length, 2] | min }}
      register: drvs_job
      changed_when: false

    - name: Show the result
      ansible.builtin.debug:
        msg: |-
          {{ drvs_job.stdout_lines | select | join(' ') }}
          Sign in as admin at https://{{ drvs_server_address }}:{{ drvs_ports.api }}
          The first password is in /var/lib/drvs-server/bootstrap.json of {{ first_server }}.
      vars:
        first_server: "{{ drvs_first_server | default('', true) or ('the server that started first' if drvs_has_several_servers else inventory_hostname) }}"
