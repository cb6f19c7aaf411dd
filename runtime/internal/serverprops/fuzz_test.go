package serverprops

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/fuzztest"
)

func FuzzVariablesAndOverrides(f *testing.F) {
	f.Add("KAFKA_NODE_ID=1\nKAFKA_PROCESS_ROLES=broker,controller\nKAFKA_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093\n"+
		"KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER\nKAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9093", "num.partitions=3")
	f.Add("KAFKA_CFG_ZOOKEEPER_CONNECT=localhost:2181\nALLOW_PLAINTEXT_LISTENER=yes\nKAFKA_CLIENT_USERS=a,b\nKAFKA_CLIENT_PASSWORDS=x,y\n"+
		"KAFKA_OPTS=-Dzookeeper.sasl.client=false '-javaagent:a.jar=1'", "log.retention.hours=1")
	root := f.TempDir()
	f.Fuzz(func(t *testing.T, variables, override string) {
		if all := strings.ToLower(variables + override); strings.Contains(all, "provider") || strings.Contains(all, "file") {
			t.Skip("it could read any file, or call a server")
		}
		fuzztest.LimitAllocation(t, len(variables)+len(override))
		in := Input{Environ: map[string]string{}, Variables: true, Overrides: []string{override}, Root: root, HTTP: "127.0.0.1:8484"}
		for line := range strings.SplitSeq(variables, "\n") {
			name, value, _ := strings.Cut(line, "=")
			in.Environ[name] = value
		}
		if result, err := Read(in); err == nil && len(result.Settings) == 0 {
			t.Error("no error, and no settings")
		}
	})
}
