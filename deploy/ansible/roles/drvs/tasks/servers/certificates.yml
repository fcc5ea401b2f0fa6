# etcd, Patroni and PostgreSQL trust only this authority. Every server has its key, so that any of them can be lost.
- name: Give all servers the same authority
  ansible.builtin.import_tasks: share-file.yml
  vars:
    drvs_file:
      path: "{{ drvs_servers_folder }}/authority.pem"
      owner: root
      generator: >-
        openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -keyout - -days 36500
        -subj '/CN=DRVS servers' -addext keyUsage=critical,keyCertSign

- name: Keep it for the passwords
  ansible.builtin.set_fact:
    drvs_authority: "{{ drvs_shared_content }}"
  no_log: true

- name: Issue the server's certificate
  ansible.builtin.script: servers/issue-certificate.sh {{ drvs_servers_folder }} {{ drvs_address }}
  register: drvs_certificate
  changed_when: "'issued' in drvs_certificate.stdout"
