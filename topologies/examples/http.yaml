# yaml-language-server: $schema=sluice.schema.json
# Receives events by HTTP; the header "shop" selects the channel.
version: 1
agents:
  in:
    sources:
      json:
        type: http
        bind: 127.0.0.1
        port: 5140
        channels: [berlin, other]
        interceptors:
          id: {type: uuid, prefix: shop-}
        selector:
          type: multiplexing
          header: shop
          mapping: {berlin: berlin}
          default: other
    channels:
      berlin: {type: file}
      other: {type: file}
    sinks:
      berlin: {type: file_roll, channel: berlin, sink.directory: /var/spool/sluice/berlin, sink.serializer: header_and_text}
      other: {type: file_roll, channel: other, sink.directory: /var/spool/sluice/other}
