package topicreader

import (
	"bytes"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestAStateLargerThanARecordSurvivesASnapshot(t *testing.T) {
	tier.Slow(t)
	c := newCluster(t)
	s := c.open(c.node())
	tables := map[string][]byte{}
	for i := range 30 {
		tables[fmt.Sprint("table/", i)] = bytes.Repeat([]byte{byte(i)}, 500_000)
	}
	c.check(s.Commit(Commit{State: tables}))
	if s.Commit(Commit{State: map[string][]byte{"more": make([]byte, stateMax)}}) == nil {
		t.Error("a state above the limit was committed")
	}
	c.check(s.Commit(Commit{}))
	if start, _ := must(c.admin.ListStartOffsets(c.ctx, "state")).Lookup("state", 0); start.Offset == 0 {
		t.Error("the state topic was not trimmed")
	}
	if got := c.open(c.node()).State(); !maps.EqualFunc(got, tables, bytes.Equal) {
		t.Errorf("the next node has %d keys, want the same %d", len(got), len(tables))
	}
}

func TestACommitOfSeveralEntriesCountsWholeOrNotAtAll(t *testing.T) {
	const claim, first = `{"v":1,"claim":true}`, `{"v":2,"seq":1,"snapshot":true,"more":true,"set":{"a":""}}`
	for _, c := range []struct {
		start   int64
		entries []string
		want    string
	}{
		{0, []string{claim, first, `{"v":2,"seq":2,"snapshot":true,"set":{"b":""}}`}, "map[a:[] b:[]] false"},
		{0, []string{claim, first, claim, `{"v":1,"epoch":2,"seq":1,"set":{"b":""}}`}, "map[b:[]] false"},
		{1, []string{first, claim}, "map[] true"},
	} {
		s, failed := journalState{values: map[string][]byte{}}, false
		for i, e := range c.entries {
			failed = failed || s.apply(c.start+int64(i), []byte(e)) != nil
		}
		if got := fmt.Sprint(s.values, failed); got != c.want {
			t.Errorf("%s: state and failure are %s, want %s", c.entries, got, c.want)
		}
	}
}

func TestAMissingEntryIsNoticedUntilASnapshotReplacesIt(t *testing.T) {
	const claim = `{"v":1,"claim":true}`
	entries := []string{
		claim, `{"v":1,"seq":1}`, `{"v":1,"seq":2}`,
		claim, `{"v":1,"seq":3}`, `{"v":1,"epoch":3,"seq":1,"previous":2}`,
		claim,
	}
	for missing, want := range map[int]int64{1: 2, 2: 5, 3: 5, 4: 0} { // 4 is from a fenced owner
		s := journalState{values: map[string][]byte{}}
		for offset, e := range entries {
			if offset != missing && s.apply(int64(offset), []byte(e)) != nil {
				t.Fatalf("offset %d is refused", offset)
			}
		}
		if s.gapBefore != want {
			t.Errorf("without offset %d: a gap before %d, want %d", missing, s.gapBefore, want)
		}
		if err := s.apply(7, []byte(`{"v":1,"epoch":6,"seq":1,"snapshot":true}`)); err != nil || s.gapBefore != 0 {
			t.Errorf("after a snapshot: a gap before %d, error %v", s.gapBefore, err)
		}
	}
}

func TestAMissingEntryIsReportedAndSkipsNoRecord(t *testing.T) {
	c := newCluster(t)
	for _, e := range []string{`{"v":1,"claim":true}`, `{"v":1,"seq":1,"set":{"checkpoint":"e30="}}`, `{"v":1,"seq":3}`} {
		c.check(c.client.ProduceSync(c.ctx, &kgo.Record{Topic: "state", Value: []byte(e)}).FirstErr())
	}
	c.produce(0, "a")
	for _, reported := range []bool{true, false} {
		r := c.node()
		r.cfg.Latest = true
		s := c.open(r)
		if got := r.Stats().Skipped; strings.Contains(got, "lost an entry") != reported {
			t.Fatalf("it reports %q, want a report: %t", got, reported)
		}
		c.deliver(s, "a")
		if s.Close(); s.journal.values[stampKey] != nil {
			t.Error("the state still claims to match the lake's checkpoint")
		}
	}
}
