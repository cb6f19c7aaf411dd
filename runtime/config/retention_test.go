package config_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/runtime/config"
)

func TestReplacingBrokerConfigsDeletesNothingEarlier(t *testing.T) {
	for _, c := range []struct{ variable, flag, want string }{
		{"log.retention.hours=1000", "log.roll.ms=5", "map[log.retention.ms:3600000000 log.roll.ms:5] []"},
		{"log.retention.hours=-1", "", "map[log.retention.ms:-1] []"},
		{"log.retention.ms=1 log.retention.hours=1000 log.retention.bytes=5", "", "map[]"},
		{"log.retention.ms=-1", "log.retention.hours=1", "map[log.retention.hours:1]"},
		{"log.cleaner.min.compaction.lag.ms=9", "", "map[log.cleaner.min.compaction.lag.ms:9] []"},
		{"log.cleanup.policy=compact,delete", "", "map[]"},
		{"log.cleanup.policy=compact", "log.cleanup.policy=delete", "map[log.cleanup.policy:delete]"},
		{"log.cleanup.policy=compact", "", "from compact to delete"},
	} {
		n, _, err := config.Read(config.Input{Environ: []string{"SLUICE_BROKER_CONFIGS=" + c.variable}, Flags: map[string]string{"broker-configs": c.flag}})
		got := fmt.Sprint(n.Kafka.Configs, n.Kafka.Replaced)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%q replaced by %q: got %s, want %s", c.variable, c.flag, got, c.want)
		}
	}
}
