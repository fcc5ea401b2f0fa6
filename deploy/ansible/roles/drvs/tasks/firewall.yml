- name: See whether firewalld runs # noqa: command-instead-of-module
  ansible.builtin.command: systemctl is-active firewalld
  register: drvs_firewall
  changed_when: false
  failed_when: false
  check_mode: false

- name: Configure firewalld
  when: drvs_firewall.rc == 0 or drvs_firewalld | bool
  block:
    - name: Write the policy drvs
      ansible.builtin.template:
        src: policy.xml.j2
        dest: /etc/firewalld/policies/drvs.xml
        mode: "0644"

    - name: Start firewalld
      ansible.builtin.systemd:
        name: firewalld
        state: started
        enabled: true
      when: drvs_firewall.rc != 0

    - name: Load the policy
      ansible.builtin.script: apply-once.sh /etc/firewalld/policies/drvs.xml firewall-cmd --reload
      register: drvs_reload
      changed_when: "'applied' in drvs_reload.stdout"
