package broker

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/persistence"
)

func TestKafkasFlushConfigsOnlyTightenThePolicy(t *testing.T) {
	second := persistence.Interval(time.Second)
	for _, c := range []struct {
		node   persistence.Policy
		values map[string]string
		want   string
	}{
		{second, map[string]string{"flush.messages": "9223372036854775807", "flush.ms": "9223372036854775807"}, ""},
		{second, map[string]string{"flush.messages": "1"}, "always"},
		{second, map[string]string{"flush.ms": "0"}, "always"},
		{second, map[string]string{"flush.ms": " 50"}, "interval:50ms"},
		{second, map[string]string{"flush.ms": "5000"}, ""},
		{persistence.Always, map[string]string{"flush.ms": "50"}, ""},
		{persistence.Always, map[string]string{"flush": "os", "flush.ms": "50"}, "interval:50ms"},
		{second, map[string]string{"flush": "always", "flush.ms": "50"}, "always"},
	} {
		if got := flushOf(c.values, c.node); got != c.want {
			t.Errorf("%v on a node with %v: %q, want %q", c.values, c.node, got, c.want)
		}
	}
}

func TestLeadershipReturnsToThePreferredReplicaAsConfigured(t *testing.T) {
	delay := func(given map[string]string) time.Duration {
		return (&nodeEnv{Env: Env{Settings: Settings{Configs: given}}}).rebalanceDelay()
	}
	if got := delay(map[string]string{"leader.imbalance.check.interval.seconds": "300"}); got != 5*time.Minute {
		t.Errorf("with an interval of 300 s: after %v", got)
	}
	if got := delay(map[string]string{"auto.leader.rebalance.enable": "false", "leader.imbalance.check.interval.seconds": "1"}); got < 100*365*24*time.Hour {
		t.Errorf("switched off: after %v", got)
	}
}
