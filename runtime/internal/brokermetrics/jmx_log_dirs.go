package brokermetrics

import (
	"strings"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/partition"
)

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
