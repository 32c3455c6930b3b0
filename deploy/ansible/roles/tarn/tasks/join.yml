# All hosts of the group are checked, even with --limit: a reinstalled first node must not create a second cluster.
- name: Find the nodes of the cluster
  ansible.builtin.shell: |
    test -e {{ tarn_dir }}/node.pem || exit 100
    listen=$(sed -n 's/^listen *= *"\(.*\)".*/\1/p' /etc/tarn/tarn.toml)
    /usr/bin/tarn node list --addr "$listen" --cert {{ tarn_dir }}/node.pem >/dev/null && echo "$listen"
  delegate_to: "{{ item }}"
  loop: "{{ groups[tarn_group] }}"
  ignore_unreachable: true
  failed_when: false
  changed_when: false
  register: tarn_search

- name: Sort the hosts
  ansible.builtin.set_fact:
    tarn_serving: "{{ tarn_search.results | selectattr('rc', 'defined') | selectattr('rc', 'eq', 0) | list }}"
    tarn_empty: "{{ tarn_search.results | selectattr('rc', 'defined') | selectattr('rc', 'eq', 100) | map(attribute='item') | list }}"

- name: Check that a cluster responds, or that none exists
  ansible.builtin.assert:
    quiet: true
    that: tarn_serving | length > 0 or tarn_empty | length == groups[tarn_group] | length
    fail_msg: >-
      No node accepts calls, but {{ groups[tarn_group] | difference(tarn_empty) | sort | join(', ') }} may belong to a cluster.
      Make these hosts reachable and start their nodes, then run the playbook again.

- name: Create the cluster
  ansible.builtin.command: runuser -u tarn -- /usr/bin/tarn cluster init --dir {{ tarn_dir }}
  changed_when: true
  when: tarn_serving | length == 0

- name: Join the cluster
  when: tarn_serving | length > 0
  block:
    - name: Create a join token for one use
      ansible.builtin.command: /usr/bin/tarn cluster token create --uses 1 --for 10m --addr {{ tarn_serving[0].stdout }} --cert {{ tarn_dir }}/node.pem
      delegate_to: "{{ tarn_serving[0].item | default(inventory_hostname) }}" # evaluated even if the task is skipped
      changed_when: true
      register: tarn_token
      no_log: true

    - name: Give the token to the service
      ansible.builtin.blockinfile:
        path: /etc/tarn/tarn.env
        marker: "# {mark} join token of Ansible"
        block: |
          TARN_JOIN={{ tarn_serving[0].stdout }}
          TARN_JOIN_TOKEN={{ tarn_token.stdout }}
      no_log: true

    - name: Start the new node
      ansible.builtin.import_tasks: start.yml
  always:
    - name: Remove the token
      ansible.builtin.blockinfile:
        path: /etc/tarn/tarn.env
        marker: "# {mark} join token of Ansible"
        state: absent
      no_log: true
