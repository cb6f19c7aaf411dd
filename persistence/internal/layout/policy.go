package layout

import (
	"fmt"
	"strings"
	"time"
)

// Policy says when a write is acknowledged.
type Policy struct {
	kind  policyKind
	every time.Duration
}

type policyKind uint8

const (
	policyUnset policyKind = iota
	policyAlways
	policyLazy
)

// Always acknowledges what is on disk.
var Always = Policy{kind: policyAlways}

// Interval implements persistence.Interval.
func Interval(d time.Duration) Policy { return Policy{kind: policyLazy, every: d} }

// ParsePolicy implements persistence.ParsePolicy.
func ParsePolicy(s string) (Policy, error) {
	switch d, lazy := strings.CutPrefix(s, "interval:"); {
	case s == "always":
		return Always, nil
	case s == "os":
		return Interval(time.Second), nil
	case lazy:
		every, err := time.ParseDuration(d)
		if err != nil || every <= 0 {
			return Policy{}, fmt.Errorf("flush policy %q: want a duration above zero after interval:", s) //nolint:staticcheck // the colon is syntax
		}
		return Interval(every), nil
	}
	return Policy{}, fmt.Errorf("flush policy %q: want always, interval:D or os", s)
}

func (p Policy) String() string {
	switch p.kind {
	case policyAlways:
		return "always"
	case policyLazy:
		return "interval:" + p.every.String()
	}
	return ""
}

// Lazy reports whether writes are acknowledged before their fsync.
func (p Policy) Lazy() bool { return p.kind == policyLazy }

// Every is the interval of a lazy policy.
func (p Policy) Every() time.Duration { return p.every }
