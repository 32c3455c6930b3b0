# An example. roles/tarn/defaults/main.yml describes all variables.
tarn:
  hosts:
    n1: {tarn_address: 10.0.0.1, tarn_zone: rack1}
    n2: {tarn_address: 10.0.0.2, tarn_zone: rack2}
    n3: {tarn_address: 10.0.0.3, tarn_zone: rack3}
  vars:
    ansible_host: "{{ tarn_address }}"
    tarn_disks: [/mnt/a/tarn, /mnt/b/tarn]
    tarn_settings:
      postgres: ":5432"
