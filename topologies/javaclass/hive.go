package javaclass

import (
	"path/filepath"
	"slices"
	"strings"
)

const (
	hiveSink        = "org.apache.flume.sink.hive.HiveSink"
	metastoreClient = "org.apache.hadoop.hive.metastore.HiveMetaStoreClient"
)

// runtimeOf is the runtime for a class's JVM. That of the Hive sink has Hive's Thrift first:
// the metastore client calls a constructor that the Thrift of Flume 1.11 no longer has.
func (s *survey) runtimeOf(class string) Runtime {
	runtime := s.runtime
	if class == hiveSink {
		runtime.Classpath = slices.Concat(s.hiveThrift(), runtime.Classpath)
	}
	return runtime
}

// hiveThrift lists the Thrift jars beside the metastore client. If that was copied into
// Flume's lib, Hive's Thrift cannot be told from Flume's.
func (s *survey) hiveThrift() (jars []string) {
	_, client, _ := s.find(metastoreClient) // the JVM reports a damaged class
	lib := filepath.Dir(client)
	if client == "" || hasFlumeCore(lib) {
		return nil
	}
	for _, l := range s.locations {
		if filepath.Dir(l.path) == lib && strings.HasPrefix(filepath.Base(l.path), "libthrift") {
			jars = append(jars, l.path)
		}
	}
	return jars
}
