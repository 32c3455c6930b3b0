# With --check, a new package has not been copied, so the package manager cannot compare it.
- name: Install the .deb
  ansible.builtin.apt:
    deb: "{{ tarn_package_copy }}"
    allow_downgrade: true
    install_recommends: false
  when: tarn_package.endswith('.deb') and not (ansible_check_mode and tarn_copied is changed)
  register: tarn_deb

- name: Install the .rpm
  ansible.builtin.dnf:
    name: "{{ tarn_package_copy }}"
    allow_downgrade: true
    disable_gpg_check: true # the file comes from the control machine, and is not signed
  when: tarn_package.endswith('.rpm') and not (ansible_check_mode and tarn_copied is changed)
  register: tarn_rpm

- name: Write the configuration
  ansible.builtin.template:
    src: tarn.toml.j2
    dest: /etc/tarn/tarn.toml
    mode: "0644"
  register: tarn_config

- name: Create the directory for drop-ins
  ansible.builtin.file:
    path: /etc/systemd/system/tarn.service.d
    state: directory
    mode: "0755"

- name: Let the service write to the disks
  ansible.builtin.template:
    src: disks.conf.j2
    dest: /etc/systemd/system/tarn.service.d/disks.conf
    mode: "0644"
  register: tarn_drop_in
