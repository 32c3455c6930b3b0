- name: Check whether the node has joined a cluster
  ansible.builtin.stat:
    path: "{{ tarn_dir }}/node.pem"
    get_checksum: false
  register: tarn_certificate

# The version is empty unless the service runs. It is that of the process, whose file may have been replaced since.
- name: Read the running and the installed version
  ansible.builtin.shell: |
    pid=$(systemctl show --property MainPID --value tarn.service)
    echo "$(/proc/$pid/exe version 2>/dev/null)"
    echo "$(/usr/bin/tarn version 2>/dev/null)"
  args: {strip_empty_ends: false}
  changed_when: false
  register: tarn_versions

- name: Decide what to do
  ansible.builtin.set_fact:
    tarn_member: "{{ tarn_certificate.stat.exists }}"
    tarn_running: "{{ tarn_versions.stdout_lines[0] != '' }}"
    tarn_outdated: >-
      {{ [tarn_deb, tarn_rpm, tarn_config, tarn_drop_in] | select('changed') | list | length > 0
         or tarn_versions.stdout_lines[0] != tarn_versions.stdout_lines[1] }}

- name: Prepare the restart
  when: tarn_member and tarn_running and tarn_outdated
  block:
    - name: Wait for the cluster before the restart
      ansible.builtin.include_tasks: healthy.yml

    # With one voter, a restart is always an outage, also if more hosts are about to join. 1.0.0-rc.1 lacks the command.
    - name: Wait until the cluster can do without the node
      ansible.builtin.command: /usr/bin/tarn node ok-to-stop {{ inventory_hostname }} {{ tarn_connection }}
      register: tarn_stoppable
      when:
        - (tarn_status.stdout | from_json).health.votes.voters > 1
        - tarn_versions.stdout is not search('1[.]0[.]0-rc[.]1[ +]')
      until: tarn_stoppable.rc == 0
      retries: "{{ tarn_retries }}"
      delay: 2
      changed_when: false

    - name: Begin the maintenance
      ansible.builtin.command: /usr/bin/tarn node maintenance {{ inventory_hostname }} --for {{ tarn_maintenance }} {{ tarn_connection }}
      changed_when: true

- name: Stop the node
  ansible.builtin.systemd_service: {name: tarn, state: stopped}
  when: tarn_running and (tarn_outdated or not tarn_member)

- name: Install and configure
  ansible.builtin.include_tasks: install.yml
  when: tarn_outdated

- name: Create the directories of the disks
  ansible.builtin.file:
    path: "{{ item }}"
    state: directory
    owner: tarn
    group: tarn
    mode: "0700"
  loop: "{{ tarn_disk_paths }}"

- name: Create or join the cluster
  ansible.builtin.include_tasks: join.yml
  when: not tarn_member

- name: Start the node
  ansible.builtin.import_tasks: start.yml

- name: Finish the restart
  when: tarn_member and tarn_running and tarn_outdated
  block:
    - name: Wait for the cluster after the restart
      ansible.builtin.include_tasks: healthy.yml

    - name: End the maintenance
      ansible.builtin.command: /usr/bin/tarn node maintenance {{ inventory_hostname }} --end {{ tarn_connection }}
      changed_when: true
