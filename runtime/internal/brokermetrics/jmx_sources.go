package brokermetrics

import (
	"strconv"
	"strings"

	"github.com/prometheus/procfs"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/topic/topicstats"
)

// source yields the series of a metric, each with a value for every label.
type source struct {
	labels []string
	read   func(*scrape, emitFunc)
}

type emitFunc func(value float64, labels ...string)

func ofNode(value func(*scrape) int64) source {
	return source{read: func(s *scrape, emit emitFunc) { emit(float64(value(s))) }}
}

// ofBroker has no series on a controller-only node: dashboards count them to get the number of brokers.
func ofBroker(value func(*Replicas) int64) source {
	return source{read: func(s *scrape, emit emitFunc) {
		if !s.ControllerOnly || s.replicas.Local > 0 {
			emit(float64(value(&s.replicas)))
		}
	}}
}

func ofPartitions(value func(*Replicas) int64) source {
	return source{[]string{"topic", "partition"}, func(s *scrape, emit emitFunc) {
		for on, replicas := range s.byPartition {
			emit(float64(value(replicas)), on.topic, on.partition)
		}
	}}
}

// ofTopics also yields the total with an empty label, which is no label to Prometheus.
func ofTopics(counter topicstats.Counter) source {
	return source{[]string{"topic"}, func(s *scrape, emit emitFunc) {
		emit(float64(s.Total[counter]), "")
		for topic, sums := range s.ByTopic {
			emit(float64(sums.Traffic[counter]), topic)
		}
	}}
}

func ofDisk(value func(*procfs.ProcIO) uint64) source {
	return source{read: func(s *scrape, emit emitFunc) {
		if s.now.io != nil {
			emit(float64(value(s.now.io)))
		}
	}}
}

// requestLabels are the values of the label request under which Kafka counts and times an API.
func requestLabels(api string) []string {
	if api == "Fetch" {
		return []string{api, "FetchConsumer"}
	}
	return []string{api}
}

func readRequests(s *scrape, emit emitFunc) {
	for _, counts := range s.Requests {
		for _, request := range requestLabels(counts.API) {
			for version, n := range counts.Requests {
				emit(float64(n), request, strconv.Itoa(int(version)))
			}
		}
	}
}

func readErrors(s *scrape, emit emitFunc) {
	for _, counts := range s.Requests {
		for name, n := range counts.Errors {
			emit(float64(n), counts.API, name)
		}
	}
}

func readLatencyCounts(s *scrape, emit emitFunc) {
	for api, latency := range s.now.latency {
		for _, request := range requestLabels(api) {
			emit(float64(latency.Count()), request)
		}
	}
}

// quantiles are Kafka's, by their label.
var quantiles = map[string]float64{"0.50": 0.5, "0.75": 0.75, "0.95": 0.95, "0.98": 0.98, "0.99": 0.99, "0.999": 0.999}

func readLatencyQuantiles(s *scrape, emit emitFunc) {
	for api, latency := range s.now.latency {
		recent := latency.Since(s.baseline.latency[api])
		for _, request := range requestLabels(api) {
			for label, q := range quantiles {
				if took, ok := recent.Quantile(q); ok {
					emit(took.Seconds()*1000, request, label)
				}
			}
		}
	}
}

func readConnections(s *scrape, emit emitFunc) {
	for listener, n := range s.Connections {
		emit(float64(n), listener, "0")
	}
}

type logDirTest func(*scrape, broker.LogDir) bool

// logDirOffline includes a main disk that refuses writes: Kafka takes a full directory offline.
func logDirOffline(s *scrape, dir broker.LogDir) bool {
	return dir.Offline != "" || dir.Main && !s.storeWritable
}

func logDirCordoned(_ *scrape, dir broker.LogDir) bool { return dir.Cordoned || dir.Draining }

func ofLogDirs(is logDirTest) source {
	return source{[]string{"logDirectory"}, func(s *scrape, emit emitFunc) {
		for _, dir := range s.LogDirs {
			emit(float64(oneIf(is(s, dir))), strings.ToValidUTF8(dir.Dir, "?"))
		}
	}}
}

func countLogDirs(is logDirTest) source {
	return ofNode(func(s *scrape) (count int64) {
		for _, dir := range s.LogDirs {
			count += oneIf(is(s, dir))
		}
		return count
	})
}

func countOfflineReplicas(s *scrape) int64 {
	offline := map[partition.ID]bool{}
	for _, dir := range s.LogDirs {
		for _, replica := range dir.Replicas {
			if replica.Offline {
				offline[replica.ID] = true
			}
		}
	}
	return int64(len(offline))
}
