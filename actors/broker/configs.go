package broker

import (
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/persistence"
)

// flushOf is the flush policy of a topic with these configs: its own or else the
// node's, tightened by flush.messages and flush.ms. Empty is the node's.
func flushOf(values map[string]string, node persistence.Policy) string {
	policy, err := persistence.ParsePolicy(values["flush"])
	if err != nil {
		policy = node
	}
	interval, err := time.ParseDuration(strings.TrimPrefix(policy.String(), "interval:"))
	if err != nil {
		return values["flush"] // every acknowledgement follows an fsync already
	}
	number := func(name string) int64 {
		if n, err := strconv.ParseInt(strings.TrimSpace(values[name]), 10, 64); err == nil {
			return n
		}
		return math.MaxInt64
	}
	switch ms := number("flush.ms"); {
	case ms == 0, number("flush.messages") < math.MaxInt64: // the store does not count records between fsyncs
		return persistence.Always.String()
	case ms < interval.Milliseconds():
		return persistence.Interval(time.Duration(ms) * time.Millisecond).String()
	}
	return values["flush"]
}

// rebalanceDelay is how long the preferred replica must be in sync before leadership
// returns to it.
func (b *Broker) rebalanceDelay() time.Duration {
	const never = time.Duration(math.MaxInt64)
	given := b.env.Settings.Configs
	if given["auto.leader.rebalance.enable"] == "false" {
		return never
	}
	if seconds, err := strconv.ParseInt(given["leader.imbalance.check.interval.seconds"], 10, 64); err == nil {
		return time.Duration(min(seconds, int64(never/time.Second))) * time.Second
	}
	return preferAfter
}
