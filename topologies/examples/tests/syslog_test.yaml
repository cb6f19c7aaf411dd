# Bodies, headers and paths.
topology: ../syslog.conf
tests:
  - name: messages are filtered, redacted and filed by host
    given:
      - source: tcp
        events:
          - '<134>Nov 22 12:00:00 web01 login user=ann at 2026-01-31 password=hunter2'
          - '<135>Nov 22 12:00:01 web01 DEBUG cache miss'
          - {body: disk is full, headers: {host: db02, Severity: 3}}
    expect:
      - sink: daily
        order: any # they are in two directories
        events:
          - body: login user=ann at 2026-01-31 password=***
            headers: {user: ann, site: rack-7, login: {regex: '^\d+$'}}
            path: /var/spool/sluice/syslog/web01/????????/FlumeData.*
          - body: disk is full
            headers: {Severity: 3, user: {absent: true}, version: {absent: true}}
            path: db02/**
