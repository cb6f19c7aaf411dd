extensions:
  file_storage:
    directory: @DIR@
receivers:
  filelog:
    include: ["@IN@"]
    start_at: beginning
    storage: file_storage
    operators:
      - type: regex_parser
        regex: '^(?P<remote_addr>\S+) - (?P<remote_user>\S+) \[(?P<time>[^\]]+)\] "(?P<method>\S+) (?P<path>\S+) (?P<protocol>[^"]+)" (?P<status>\d+) (?P<body_bytes_sent>\d+) "(?P<http_referer>[^"]*)" "(?P<http_user_agent>[^"]*)"$$'
        parse_to: body
        on_error: drop
        timestamp: {parse_from: body.time, layout_type: gotime, layout: "02/Jan/2006:15:04:05 -0700"}
      - {type: add, field: body.status, value: EXPR(int(body.status))}
      - {type: add, field: body.body_bytes_sent, value: EXPR(int(body.body_bytes_sent))}
exporters:
  file:
    path: @OUT@/out.json
service:
  telemetry: {metrics: {level: none}, logs: {level: error}}
  extensions: [file_storage]
  pipelines:
    logs: {receivers: [filelog], exporters: [file]}
