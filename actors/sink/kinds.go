package sink

import (
	"fmt"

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
	"github.com/sluicehq/sluice/actors/sink/internal/java"
	"github.com/sluicehq/sluice/actors/sink/internal/kafka"
	"github.com/sluicehq/sluice/actors/sink/internal/logger"
	"github.com/sluicehq/sluice/actors/sink/internal/null"
	"github.com/sluicehq/sluice/actors/sink/internal/otlp"
	"github.com/sluicehq/sluice/actors/sink/internal/rpc"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/javaclass"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// makers lists every sink by the name of its kind in topologies/kinds. It is a function so
// that a program that makes no sink, as most test binaries, links none.
func makers() map[string]maker {
	return map[string]maker{
		"asynchbase":    plain(hbase.New),
		"avro":          plain(rpc.NewAvro),
		"elasticsearch": plain(elasticsearch.New),
		"file_roll":     plain(file.FileRoll(local.Open)),
		"hbase":         plain(hbase.New),
		"hbase2":        plain(hbase.New),
		"hdfs":          plain(schemes().HDFS),
		"http":          plain(http.New),
		"iceberg":       plain(iceberg.New),
		"kafka":         kafka.New,
		"logger":        plain(logger.New),
		"null":          plain(null.New),
		"otlp":          plain(otlp.New),
		"thrift":        plain(rpc.NewThrift),
	}
}

// replaced holds the makers that tests put in the place of built-in ones.
var replaced = map[string]maker{}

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

// maker is an api.Factory that also gets the node's topics, which may be nil.
type maker func(topologies.Settings, api.Env, Topics) (Sink, error)

// plain is the maker of a kind that has no use for the node's topics.
func plain(factory api.Factory) maker {
	return func(s topologies.Settings, env api.Env, _ Topics) (Sink, error) { return factory(s, env) }
}

// New makes the sink whose kind the settings are of.
func New(settings topologies.Settings, env Env) (Sink, error) {
	return build(settings, env.API(), env.Topics)
}

func build(settings topologies.Settings, env api.Env, topics Topics) (Sink, error) {
	factory := makerOf(settings.Kind())
	if factory == nil {
		return nil, fmt.Errorf("%s: unknown sink type", settings.Name())
	}
	return factory(settings, env, topics)
}

// makerOf returns the constructor of a built-in or custom kind, or nil.
func makerOf(kind *kinds.Kind) maker {
	if kind == nil {
		return nil
	}
	if custom, ok := kind.Factory.(api.Factory); ok {
		return plain(custom)
	}
	if _, ok := javaclass.Of(kind); ok {
		return plain(java.New)
	}
	if m := replaced[kind.Name]; m != nil {
		return m
	}
	return makers()[kind.Name]
}
