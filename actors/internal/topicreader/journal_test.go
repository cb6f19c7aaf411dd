package topicreader

import (
	"bytes"
	"fmt"
	"maps"
	"testing"

	"github.com/sluicehq/sluice/e2e/tier"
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
