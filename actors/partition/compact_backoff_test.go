package partition

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/persistence"
)

func TestACompactionBacksOffUntilItMayFit(t *testing.T) {
	config, now := &Config{Compact: true}, time.Unix(0, 0)
	b := newSpaceBackoff(config, 1, now.Add(-time.Minute), now)
	for i, c := range []struct {
		config  *Config
		noSpace error
		after   time.Duration
		waits   bool
	}{
		{config, persistence.ErrNoSpace, 9 * time.Minute, true},
		{config, persistence.ErrNoSpace, 10 * time.Minute, false},
		{config, nil, 0, false},
		{&Config{Compact: true, MinInSync: 2}, persistence.ErrNoSpace, 0, true},
		{&Config{Compact: true, DeleteRetention: 1}, persistence.ErrNoSpace, 0, false},
	} {
		if err := b.check(c.config, c.noSpace, now.Add(c.after)); (err != nil) != c.waits {
			t.Errorf("case %d: got %v, want waiting = %t", i, err, c.waits)
		}
	}
}
