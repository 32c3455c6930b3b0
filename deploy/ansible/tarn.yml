# Installs a cluster, adds nodes, and upgrades or reconfigures the nodes one at a time. See docs/operations/install.md.
#
#   ansible-playbook -i inventory.yml tarn.yml -e tarn_package=/path/to/tarn.deb
- name: Deploy Tarn
  hosts: tarn
  serial: 1
  any_errors_fatal: true
  become: true
  gather_facts: false
  vars: {ansible_pipelining: true}
  roles: [tarn]
