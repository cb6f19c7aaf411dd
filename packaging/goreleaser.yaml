# Run by release.sh, which sets the variables and writes dist/files.
version: 2
project_name: sluice
dist: dist/release

snapshot:
  version_template: "{{ .Env.VERSION }}"

builds:
  - main: ./cmd/sluice
    targets: [linux_amd64, linux_arm64, darwin_amd64, darwin_arm64]
    env: [CGO_ENABLED=0]
    flags: [-trimpath]
    ldflags: ["-s -w -X main.version={{ .Version }} -X main.commit={{ .FullCommit }}"]
    mod_timestamp: "{{ .CommitTimestamp }}"

archives:
  - builds_info: {owner: root, group: root, mode: 0755, mtime: "{{ .CommitDate }}"}
    wrap_in_directory: true
    files:
      - src: LICENSE
        info: &plain {owner: root, group: root, mode: 0644, mtime: "{{ .CommitDate }}"}
      - {src: README.md, info: *plain}
      - {src: CHANGELOG.md, info: *plain}
      - {src: dist/files/THIRD_PARTY_LICENSES, strip_parent: true, info: *plain}
      - {src: "dist/files/completions/*", dst: completions, info: *plain}
      - {src: "dist/files/man/*", dst: man/man1, info: *plain}

nfpms:
  - formats: [deb, rpm]
    description: |-
      Flume agents and a Kafka-compatible broker in one binary
      sluice runs an unchanged flume.conf and serves unchanged Kafka clients.
    homepage: https://github.com/sluicehq/sluice
    maintainer: The sluice project
    license: Apache-2.0
    section: net
    mtime: "{{ .CommitDate }}"
    rpm:
      buildhost: localhost
    scripts:
      preinstall: packaging/linux/preinstall.sh
      postinstall: packaging/linux/postinstall.sh
      preremove: packaging/linux/preremove.sh
      postremove: packaging/linux/postremove.sh
    overrides:
      deb:
        dependencies: [passwd]
        recommends: [ca-certificates]
        suggests: [default-jre-headless]
      rpm:
        dependencies: [/usr/sbin/useradd]
        recommends: [ca-certificates]
    contents:
      - {dst: /etc/sluice, type: dir}
      - src: packaging/linux/sluice.yaml
        dst: /etc/sluice/sluice.yaml
        type: config|noreplace
        file_info: {group: sluice, mode: 0640}
      - {src: dist/files/sluice.service, dst: /usr/lib/systemd/system/sluice.service}
      - {src: packaging/linux/sluice-agent@.service, dst: /usr/lib/systemd/system/sluice-agent@.service, file_info: &mode {mode: 0644}}
      - {src: packaging/linux/sluice-edge.service, dst: /usr/lib/systemd/system/sluice-edge.service, file_info: *mode}
      - {src: dist/files/completions/sluice.bash, dst: /usr/share/bash-completion/completions/sluice}
      - {src: dist/files/completions/sluice.fish, dst: /usr/share/fish/vendor_completions.d/sluice.fish}
      - {src: dist/files/completions/_sluice, dst: /usr/share/zsh/vendor-completions/_sluice, packager: deb}
      - {src: dist/files/completions/_sluice, dst: /usr/share/zsh/site-functions/_sluice, packager: rpm}
      - {src: "dist/files/man/*", dst: /usr/share/man/man1/}
      - {src: LICENSE, dst: /usr/share/doc/sluice/copyright, file_info: *mode}
      - {src: dist/files/THIRD_PARTY_LICENSES, dst: /usr/share/doc/sluice/THIRD_PARTY_LICENSES}

checksum:
  name_template: checksums.txt

changelog:
  disable: true

release:
  github: {owner: sluicehq, name: sluice}
  prerelease: auto
  header: See [the changelog](https://github.com/sluicehq/sluice/blob/{{ .Tag }}/CHANGELOG.md).
