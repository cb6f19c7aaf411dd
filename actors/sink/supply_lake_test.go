package sink_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// loseState leaves an empty state topic, in a cluster with this lineage.
func (l *lake) loseState(now lineage.Lineage) {
	admin := kadm.NewClient(l.client)
	_, deleted := admin.DeleteTopic(l.t.Context(), "sluice.state.a1.c1")
	_, created := admin.CreateTopic(l.t.Context(), 1, 1, nil, "sluice.state.a1.c1")
	if err := errors.Join(deleted, created); err != nil {
		l.t.Fatal(err)
	}
	l.lineage = func() lineage.Lineage { return now }
}

func TestTheLakeOutlivesItsCluster(t *testing.T) {
	tier.Slow(t)
	l, founded := newLake(t), lineage.Founded("")
	restored := founded.Begin("restored", lineage.Restore, time.Time{}, time.Now(), 0)
	writes := func(records int64) {
		t.Helper()
		n := l.start()
		l.written(n, records)
		l.halt(n)
		l.wantAllOnce("")
	}
	l.produce(10)
	writes(10)
	l.loseState(restored)
	l.produce(3)
	writes(3)

	l.loseState(founded)
	old := l.start()
	l.until("the older generation says why it waits", func() bool { return strings.Contains(fmt.Sprint(old.Trouble()), "written by generation 2") })
	l.halt(old)
	l.wantAllOnce("")

	l.loseState(restored) // within a generation, that is how to read again
	l.produced = slices.Sorted(slices.Values(slices.Repeat(l.produced, 2)))
	writes(13)
}
