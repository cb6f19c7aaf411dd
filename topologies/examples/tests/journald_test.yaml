# The fields of a journal entry are given as headers.
topology: ../journald.conf
tests:
  - name: warnings are filed by unit, and lesser entries are left out
    given:
      - source: journal
        events:
          - {body: GET /, headers: {_SYSTEMD_UNIT: nginx.service, PRIORITY: 6}}
          - {body: "crashed\n  at main", headers: {_SYSTEMD_UNIT: shop.service, PRIORITY: 3}}
    expect:
      - sink: daily
        events:
          - body: crashed
            path: /var/spool/sluice/shop.service/**
          - body: '  at main'
