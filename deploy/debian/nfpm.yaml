# The Debian package: deploy/release.sh sets the variables.
name: sheaf
arch: ${ARCH}
platform: linux
version: ${VERSION}
section: science
priority: optional
maintainer: Sheaf <maintainers@sheafgrid.invalid>
description: |
  Donated computing, checked
  Volunteers' machines compute for science with what is idle, and every result
  is checked. This is all of it in one program: the volunteer's client, the
  coordinator, and the publisher's commands.
homepage: https://github.com/sheafgrid/sheaf
license: Apache-2.0
depends: [passwd]
recommends: [ca-certificates]
suggests: [libvulkan1, mesa-vulkan-drivers]
contents:
  - src: ${PROGRAM}
    dst: /usr/bin/sheaf
    expand: true
    file_info: {mode: 0755}
  - src: ${HELPER}
    dst: /usr/bin/sheaf-gpu
    expand: true
    file_info: {mode: 0755}
  - src: ${UNITS}/*
    dst: /usr/lib/systemd/system/
    expand: true
    file_info: {mode: 0644}
  - dst: /etc/sheaf # for coordinator.env, backup.env and the operator's key
    type: dir
    file_info: {mode: 0700}
  - src: deploy/prometheus/*
    dst: /usr/share/sheaf/prometheus/
    file_info: {mode: 0644}
  - src: deploy/grafana/*
    dst: /usr/share/sheaf/grafana/
    file_info: {mode: 0644}
  - src: deploy/slurm/backfill.sbatch
    dst: /usr/share/sheaf/slurm/backfill.sbatch
    file_info: {mode: 0644}
  - src: deploy/slurm/scavenger.conf
    dst: /usr/share/sheaf/slurm/scavenger.conf
    file_info: {mode: 0644}
  - src: deploy/sheaf-client-gpu.conf
    dst: /usr/share/sheaf/sheaf-client-gpu.conf
    file_info: {mode: 0644}
  - src: deploy/sheaf.apparmor
    dst: /usr/share/sheaf/sheaf.apparmor
    file_info: {mode: 0644}
  - src: README.md
    dst: /usr/share/doc/sheaf/README.md
    file_info: {mode: 0644}
  - src: SECURITY.md
    dst: /usr/share/doc/sheaf/SECURITY.md
    file_info: {mode: 0644}
  - src: ${SHARE}/
    dst: /usr/share
    expand: true
    file_info: {mode: 0644}
  - src: docs/
    dst: /usr/share/doc/sheaf/docs
    file_info: {mode: 0644}
  - src: ../../sheaf # the docs link to alerts and dashboard there
    dst: /usr/share/doc/sheaf/deploy
    type: symlink
  - src: ${NOTICES}
    dst: /usr/share/doc/sheaf/copyright
    expand: true
    file_info: {mode: 0644}
scripts:
  postinstall: deploy/debian/postinst
  preremove: deploy/debian/prerm
  postremove: deploy/debian/postrm
