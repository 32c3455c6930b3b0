# Scrubs, merges and rebalancing can run for days, and do not mean that rows lack redundancy.
- name: Wait until the cluster has no problems and no running repairs
  ansible.builtin.command: /usr/bin/tarn status --output json {{ tarn_connection }}
  register: tarn_status
  vars:
    status: "{{ tarn_status.stdout | from_json }}"
  until: >-
    tarn_status.rc == 0 and status.ready and status.health.votes.up == status.health.votes.voters
    and (status.health.work or []) | rejectattr('kind', 'in', ['scrub', 'merge', 'rebalance']) | list | length == 0
    and (status.health.problems or []) | rejectattr('code', 'in', tarn_ignored_problems) | list | length == 0
  retries: "{{ tarn_retries }}"
  delay: 2
  changed_when: false
