//go:build long

package agentstore

import (
	"os"
	"testing"
	"time"

	"github.com/sluicehq/sluice/runtime/internal/storeplace"
)

func TestTheStrongestClaimWinsWhicheverStoreWasUsedLast(t *testing.T) {
	inHome := storeplace.Found{Default: true}
	ascending := []*candidate{
		{fits: true},
		{Found: inHome, sameName: true, samePath: true, sameSinks: true},
		{sameName: true, sameSources: true, sameSinks: true},
		{Found: inHome, sameName: true, sameFile: true},
		{Found: storeplace.Found{Linked: true}},
		{Found: storeplace.Found{Inside: true}},
		{sameName: true, sameFile: true, sameDirs: true},
	}
	for i, want := range ascending {
		if got := choose(ascending[:i+1]); got != want {
			t.Errorf("of the first %d: got %+v, want the last", i+1, got)
		}
	}
	other := *ascending[1]
	if got := choose([]*candidate{ascending[1], &other}); got != nil {
		t.Errorf("a third agent of one file took %+v", got)
	}
}

func TestOnlyWhatAnAgentHasGainedIsAtStake(t *testing.T) {
	me := owner{Sources: endpoints{IDs: []string{"web", "db"}}, Sinks: endpoints{IDs: []string{"hdfs"}}}
	db := owner{Sources: endpoints{IDs: []string{"db"}}}
	for name, c := range map[string]struct {
		other  candidate
		chosen *candidate
		want   stake
	}{
		"a new agent":             {candidate{owner: db}, nil, stake{events: true}},
		"its owner delivers":      {candidate{owner: db, running: true}, nil, stake{}},
		"its owner removed it":    {candidate{owner: owner{Former: []string{"db"}, Channels: []string{"c"}}}, nil, stake{removed: true}},
		"a fan-out, split":        {candidate{owner: owner{Sources: db.Sources, Channels: []string{"c"}}, running: true}, nil, stake{removed: true}},
		"a sink, split off":       {candidate{owner: owner{Former: []string{"hdfs"}, Channels: []string{"c"}}}, nil, stake{removed: true}},
		"a common sink":           {candidate{owner: owner{Sinks: me.Sinks, Channels: []string{"c"}}}, nil, stake{}},
		"a gained source":         {candidate{owner: db}, &candidate{name: "a1"}, stake{events: true}},
		"after the choice":        {candidate{owner: db}, &candidate{name: "a1", owner: me}, stake{}},
		"a copy of the store":     {candidate{owner: db, id: "x"}, &candidate{name: "a1", id: "x"}, stake{}},
		"a journal, split off":    {candidate{journals: []string{"j"}, running: true}, nil, stake{journal: true}},
		"a stale copy":            {candidate{id: "x", used: time.Unix(9, 0)}, &candidate{id: "x", dirsChanged: true, used: time.Unix(1, 0)}, stake{newer: true}},
		"a journal's sink, split": {candidate{journals: []string{"j"}, readsJournal: true, running: true, owner: owner{Former: []string{"hdfs"}}}, nil, stake{journal: true}},
		"a second reader":         {candidate{journals: []string{"j"}, readsJournal: true, running: true}, nil, stake{}},
	} {
		if got := stakeIn(&c.other, c.chosen, me); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestOnlyAChangedAgentWaitsBeforeItChooses(t *testing.T) {
	for _, changed := range []bool{false, true} {
		c := &candidate{running: true, sameName: true, sameFile: true, sameSources: true, dirsChanged: changed}
		if got := predecessors([]*candidate{c, {running: true}}); (len(got) == 1) != changed || len(got) > 1 {
			t.Errorf("changed %t: it waits for %d stores", changed, len(got))
		}
	}
}

func TestTheNameOfTheHostIsNoPartOfAnEndpoint(t *testing.T) {
	host, err := os.Hostname()
	if got, want := anyRun("/"+host+"/"), "/HOST/"; err != nil || got != want {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}
