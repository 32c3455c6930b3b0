- name: Start and enable the service
  ansible.builtin.systemd_service: {name: tarn, state: started, enabled: true, daemon_reload: true}

# A node of a stopped cluster cannot become ready before the play has started other nodes, so any response is enough.
- name: Wait until the node responds
  ansible.builtin.shell: |
    /usr/bin/tarn status --output json {{ tarn_connection }} && exit 0
    systemctl --quiet is-active tarn.service && exit 1
    journalctl --unit tarn.service --lines 10 --output cat >&2
    exit 100
  register: tarn_started
  vars:
    starting: "{{ tarn_member and tarn_started.rc == 1 and 'the node is starting' in tarn_started.stderr }}"
  until: starting or tarn_started.rc == 100 or tarn_started.rc == 0 and (tarn_member or (tarn_started.stdout | from_json).ready)
  failed_when: tarn_started.rc != 0 and not starting
  retries: "{{ tarn_retries }}"
  delay: 2
  changed_when: false
