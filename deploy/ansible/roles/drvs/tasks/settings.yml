- name: Write the settings
  ansible.builtin.lineinfile:
    path: /etc/drvs/server.conf
    regexp: "^#?{{ item }}="
    line: '{{ item }}="{{ drvs_written_settings[item] }}"'
  loop: "{{ drvs_written_settings.keys() | list }}"
  # DATABASE_URL holds a password.
  diff: false
  no_log: "{{ drvs_runs_patroni }}"
