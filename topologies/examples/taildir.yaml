# yaml-language-server: $schema=sluice.schema.json
# taildir.conf in YAML: tails logs, across rotation, into hourly compressed files.
version: 1
name: web
agents:
  web:
    sources:
      logs:
        type: taildir
        channels: [disk]
        positionFile: ${env:STATE:-/var/lib/sluice}/web/positions.json
        filegroups:
          app: /var/log/app/.*\.log # a directory, then a regular expression
          sys: /var/log/syslog
        headers:
          app: {kind: app}
          sys: {kind: sys}
        fileHeader: true
        batchSize: 1000
        interceptors:
          when: {type: timestamp}
          where: {type: host, useIP: false}
    channels:
      disk:
        type: file
        capacity: 10000000
        transactionCapacity: 10000
    sinks:
      hourly:
        type: hdfs
        channel: disk
        hdfs:
          path: file:///var/spool/sluice/%{kind}/%Y-%m-%d/%H
          filePrefix: "%{host}"
          fileType: CompressedStream
          codeC: gzip
          rollInterval: 3600
          rollSize: 0
          rollCount: 0
          idleTimeout: 600
          batchSize: 1000
