package verify

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
)

const (
	unlimited = math.MaxInt64
	// clockSkewMax is how far a broker's clock may be ahead when it applies retention.ms.
	clockSkewMax = time.Minute
	// storedBytesMax bounds the size of a stamped record in a log, in a batch of its own.
	storedBytesMax = 512
)

// retention is when a topic deletes records by itself.
type retention struct {
	known     bool // the topic's configs could be read
	compacted bool
	ms, bytes int64
}

func (t *topic) retention(ctx context.Context) retention {
	ctx, cancel := context.WithTimeout(ctx, requestMax)
	defer cancel()
	found := []kafkaadmin.Topic{{Name: t.name}}
	if kafkaadmin.AddConfigs(ctx, kadm.NewClient(t.client), found, true) != nil {
		return retention{}
	}
	configs := found[0].Configs
	policy := configs["cleanup.policy"]
	limit := func(name string) int64 {
		n, err := strconv.ParseInt(configs[name], 10, 64)
		if err != nil || n < 0 || policy == "compact" {
			return unlimited
		}
		return n
	}
	return retention{known: true, compacted: strings.Contains(policy, "compact"), ms: limit("retention.ms"), bytes: limit("retention.bytes")}
}

// tightest combines the retention before and after a run.
func (r retention) tightest(other retention) retention {
	switch {
	case !r.known:
		return other
	case !other.known:
		return r
	}
	return retention{known: true, compacted: r.compacted || other.compacted, ms: min(r.ms, other.ms), bytes: min(r.bytes, other.bytes)}
}

func (r retention) warnings(o options) (warnings []string) {
	if !r.known {
		return []string{"cannot read the topic's configs (DescribeConfigs), so compaction and retention are unknown"}
	}
	if r.compacted {
		warnings = append(warnings, "the topic is compacted: it keeps the stamped records, and compaction can hide duplicates")
	}
	if r.ms < o.duration().Milliseconds() {
		warnings = append(warnings, fmt.Sprintf("retention.ms=%d is shorter than the run; records that it deletes cannot be checked", r.ms))
	}
	return warnings
}

// cause is how retention may have deleted records of at most that age, from a partition of
// at most that size; "" if it cannot have.
func (r retention) cause(age time.Duration, size int64) string {
	switch {
	case !r.known:
		return "possibly by retention, whose configs could not be read"
	case r.ms <= (age + clockSkewMax).Milliseconds():
		return fmt.Sprintf("by retention (retention.ms=%d)", r.ms)
	case r.bytes != unlimited && r.bytes <= size:
		return fmt.Sprintf("by retention (retention.bytes=%d)", r.bytes)
	}
	return ""
}
