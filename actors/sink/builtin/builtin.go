// Package builtin is the table of sluice's own sinks. It links all of them, so only what starts
// a node, commands and tests import it.
//
// Its names are exported for sluice's other folders. Only those in docs/reference/go-names.txt are promised.
package builtin

import (
	"github.com/sluicehq/sluice/actors/producer"
	"github.com/sluicehq/sluice/actors/sink"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/elasticsearch"
	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/actors/sink/internal/file/hdfs"
	"github.com/sluicehq/sluice/actors/sink/internal/file/local"
	"github.com/sluicehq/sluice/actors/sink/internal/file/s3"
	"github.com/sluicehq/sluice/actors/sink/internal/file/webhdfs"
	"github.com/sluicehq/sluice/actors/sink/internal/hbase"
	"github.com/sluicehq/sluice/actors/sink/internal/http"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg"
	"github.com/sluicehq/sluice/actors/sink/internal/kafka"
	"github.com/sluicehq/sluice/actors/sink/internal/logger"
	"github.com/sluicehq/sluice/actors/sink/internal/null"
	"github.com/sluicehq/sluice/actors/sink/internal/otlp"
	"github.com/sluicehq/sluice/actors/sink/internal/rpc"
	"github.com/sluicehq/sluice/topologies"
)

// Kinds returns every built-in sink. A kafka sink that names the node's own cluster writes to
// topics directly; they are nil where there is no broker.
func Kinds(topics producer.Topics) sink.Kinds {
	factories := map[string]api.Factory{
		"asynchbase":    hbase.New,
		"avro":          rpc.NewAvro,
		"elasticsearch": elasticsearch.New,
		"file_roll":     file.FileRoll(local.Open),
		"hbase":         hbase.New,
		"hbase2":        hbase.New,
		"hdfs":          schemes().HDFS,
		"http":          http.New,
		"iceberg":       iceberg.New,
		"kafka":         func(s topologies.Settings, env api.Env) (api.Sink, error) { return kafka.New(s, env, topics) },
		"logger":        logger.New,
		"null":          null.New,
		"otlp":          otlp.New,
		"thrift":        rpc.NewThrift,
	}
	return sink.Kinds{Factories: factories, StagedIn: file.StagedEvents, RowFile: file.RowFile}
}

// schemes lists the stores of the hdfs sink by the scheme of hdfs.path.
func schemes() file.Schemes {
	return file.Schemes{
		"file":     local.Open,
		"hdfs":     hdfs.Open,
		"s3":       s3.Open,
		"s3a":      s3.Open,
		"s3n":      s3.Open,
		"swebhdfs": webhdfs.Open,
		"webhdfs":  webhdfs.Open,
	}
}
