# The .deb and the .rpm. build.sh sets the variables, and runs nfpm in a directory where "usr" has the files of the tarball.
name: tarn
version: ${VERSION}
arch: ${ARCH}
section: database
maintainer: The Tarn authors
homepage: https://github.com/tarnlake/tarn
license: Apache-2.0
description: |
  Data lakehouse for your own hardware
  Tarn stores tables in columnar files, protects them with erasure codes, and
  serves them as SQL, as Iceberg tables over S3, and as plain files.
recommends: [fuse3]

contents:
  - {src: usr/bin/*, dst: /usr/bin/}
  - {src: usr/lib/systemd/system/*, dst: /usr/lib/systemd/system/}
  - {src: usr/lib/sysusers.d/*, dst: /usr/lib/sysusers.d/}
  - {src: usr/lib/tmpfiles.d/*, dst: /usr/lib/tmpfiles.d/}
  - {src: usr/share/man/man1/*, dst: /usr/share/man/man1/}
  - {src: usr/share/bash-completion/completions/*, dst: /usr/share/bash-completion/completions/}
  - {src: usr/share/fish/vendor_completions.d/*, dst: /usr/share/fish/vendor_completions.d/}
  - {src: usr/share/zsh/site-functions/*, dst: /usr/share/zsh/site-functions/, packager: rpm}
  - {src: usr/share/zsh/site-functions/*, dst: /usr/share/zsh/vendor-completions/, packager: deb}
  - {src: usr/share/tarn, dst: /usr/share/tarn, type: tree}
  - {src: usr/share/doc/tarn, dst: /usr/share/doc/tarn, type: tree}
  - {src: usr/share/doc/tarn/LICENSE, dst: /usr/share/doc/tarn/copyright, packager: deb}
  - {dst: /etc/tarn, type: dir}
  - {src: usr/share/tarn/etc/tarn.toml, dst: /etc/tarn/tarn.toml, type: config|noreplace}
  - {src: usr/share/tarn/etc/mount.env, dst: /etc/tarn/mount.env, type: config|noreplace}
  - {src: usr/share/tarn/etc/tarn.env, dst: /etc/tarn/tarn.env, type: config|noreplace, file_info: {mode: 0600}}

scripts:
  postinstall: scripts/postinstall.sh
  preremove: scripts/preremove.sh
  postremove: scripts/postremove.sh

deb: {compression: zstd}
rpm: {compression: zstd, buildhost: localhost}
overrides:
  deb:
    depends: [systemd, "libc6 (>= ${GLIBC})", "libstdc++6 (>= ${GCC})"]
  rpm:
    depends: [systemd, "glibc >= ${GLIBC}", "libstdc++ >= ${GCC}"]
