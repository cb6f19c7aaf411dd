package agent

import (
	"path/filepath"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

const refusingSinks = `version: 1
topics: {rows: {partitions: 1}}
agents:
  a:
    sources:
      r: {type: http, port: 5140, channels: [c1, c2, c3, c4, c5]}
    channels:
      c1: {type: memory}
      c2: {type: file}
      c3: {type: memory}
      c4: {type: memory}
      c5: {type: memory}
      t1: {type: topic, topic: rows}
      t2: {type: topic, topic: rows}
    sinks:
      lake: {type: hdfs, channel: c1, serializer: parquet, hdfs.path: "s3a://lake/x"}
      roll: {type: file_roll, channel: c2, sink: {directory: /out, serializer: parquet, serializer.schemaFile: /etc/row.avsc}}
      avro:
        type: hdfs
        channel: c3
        serializer: org.apache.flume.sink.hdfs.AvroEventSerializer$Builder
        hdfs: {path: "hdfs://namenode/x", fileType: DataStream}
      hbase: {type: hbase2, channel: c4, table: t, columnFamily: f, serializer: regex, serializer.regex: '(\{.*)'}
      web: {type: http, channel: c5, endpoint: "http://collector/in", batchFormat: lines}
      table: {type: iceberg, channel: t1, warehouse: "s3://lake/tables"}
      topicLake: {type: hdfs, channel: t2, serializer: parquet, hdfs.path: "s3a://lake/y"}
`

const refusingSinksTest = `topology: t.yaml
tests:
  - name: each sink takes one event and refuses the other
    given:
      - source: r
        events:
          - &bad "plain\ntext"
          - {body: &good '{"a":1}', headers: {flume.avro.schema.url: "hdfs:///row.avsc"}}
      - {topic: rows, events: [*bad, *good]}
    expect:
      - {sink: lake, events: [*good]}
      - {sink: roll, events: [*good]}
      - {sink: avro, events: [*good]}
      - {sink: hbase, events: [*good]}
      - {sink: web, events: [{body: *good, headers: {other: {absent: true}}}]}
      - {sink: table, events: [*good]}
      - {sink: topicLake, events: [*good]}
      - {deadLetters: lake, events: [*bad]}
      - {deadLetters: roll, events: [*bad]}
      - {deadLetters: avro, events: [*bad]}
      - {deadLetters: hbase, events: [*bad]}
      - {deadLetters: web, events: [*bad]}
      - {deadLetters: table, events: [*bad]}
      - {deadLetters: topicLake, events: [*bad]}
`

func TestTopotestRefusesWhatTheRealSinksRefuse(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	dir := t.TempDir()
	harness.WriteFile(t, filepath.Join(dir, "t.yaml"), refusingSinks)
	harness.WriteFile(t, filepath.Join(dir, "t_test.yaml"), refusingSinksTest)
	harness.WriteFile(t, filepath.Join(dir, "row.avsc"), `{"type": "record", "name": "Row", "fields": [{"name": "a", "type": "long"}]}`)
	harness.ExpectExit(t, 0, "", "test", filepath.Join(dir, "t_test.yaml"))
}
