tarn_dir: /var/lib/tarn
tarn_listen: "{{ '[%s]' % tarn_address if ':' in tarn_address else tarn_address }}:{{ tarn_port }}"
tarn_disk_paths: "{{ tarn_disks | map('regex_replace', ',tier=[a-z]+$', '') | list }}"
tarn_package_copy: "/var/cache/tarn{{ tarn_package | splitext | last }}"
tarn_retries: "{{ [tarn_wait_seconds | int // 2, 1] | max }}"

# Commands run on a node with that node's certificate, so that no key leaves a node.
tarn_connection: "--addr {{ tarn_listen }} --cert {{ tarn_dir }}/node.pem"

tarn_managed_settings:
  dir: "{{ tarn_dir }}"
  name: "{{ inventory_hostname }}"
  listen: "{{ tarn_listen }}"
  zone: "{{ tarn_zone }}"
  disk: "{{ tarn_disks }}"
