//go:build long

package syncer

import (
	"fmt"
	"testing"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
)

func TestASourceIsStaleByItsLineageAndProgress(t *testing.T) {
	first := lineage.Founded("east")
	current := first.Begin("a", lineage.Restore, second(1), second(2), 0)
	restored := func(from lineage.Lineage, branch int64) lineage.Lineage {
		return from.Begin(fmt.Sprint(branch), lineage.Restore, second(branch), second(100), 0)
	}
	followed := linkmeta.Source{Lineage: current, Progress: linkmeta.Progress{Epoch: 7, At: second(50).UnixMilli()}}
	for name, c := range map[string]struct {
		lineage           lineage.Lineage
		history           linkmeta.History
		records, metadata bool
	}{
		"unchanged":                     {current, linkmeta.Contains, false, false},
		"far ahead":                     {current, "", false, false},
		"an earlier release":            {nil, "", false, false},
		"a disk snapshot":               {current, linkmeta.Lacks, true, true},
		"one of an earlier generation":  {first, "", true, true},
		"an old backup":                 {restored(current, 40), linkmeta.Lacks, true, true},
		"a backup with all metadata":    {restored(current, 50), linkmeta.Contains, true, false},
		"a later point of the tier":     {restored(current, 60), linkmeta.Lacks, true, false},
		"a new backup of an old backup": {restored(restored(current, 40), 101), linkmeta.Lacks, true, true},
		"the same backup again":         {restored(first, 60), linkmeta.Lacks, true, true},
	} {
		d := mirror.StalenessOf(followed, linkmeta.Export{Lineage: c.lineage, History: c.history})
		wantEqual(t, name, []bool{d.Records, d.Metadata}, []bool{c.records, c.metadata})
	}
}

func groupAt(offset int64) map[string]*cluster.Group {
	return map[string]*cluster.Group{"job": {Name: "job", Commits: map[partition.ID]cluster.Commit{input: {Offset: offset}}}}
}

func TestAStaleSourceIsFollowedIfTheStandbyLosesNothing(t *testing.T) {
	var ahead surplus
	ahead.addMetadata(TopicPlan{Create: []mirror.Topic{mirrorNamed("new")}}, map[string]linkmeta.Item{"transactional-id t": {}})
	ahead.addGroups(groupAt(5), groupAt(6), nil)
	ahead.addGroups(groupAt(5), nil, nil) // the standby's own
	wantError(t, "with only news", ahead.verdict("main", nil), "")

	ahead.addMetadata(TopicPlan{Alter: []mirror.Topic{mirrorNamed("orders")}}, map[string]linkmeta.Item{"user alice": {}})
	ahead.addGroups(groupAt(5), groupAt(4), nil)
	wantError(t, "with losses", ahead.verdict("main", nil), "the configs of orders; the offsets of group job; the last change of user alice")
}

func TestASourceThatHasCaughtUpWithItsTierIsAsNewAsThat(t *testing.T) {
	founded := lineage.Founded("east")
	restored := founded.Begin("files", lineage.Restore, second(10), second(40), 0)
	followed := linkmeta.Source{Lineage: founded, Progress: linkmeta.Progress{Epoch: 9, At: second(20).UnixMilli()}}
	wantEqual(t, "from the files alone", mirror.StalenessOf(followed, linkmeta.Export{Lineage: restored}).Metadata, true)
	restored[1].CaughtUp = second(30)
	wantEqual(t, "with the tier", mirror.StalenessOf(followed, linkmeta.Export{Lineage: restored}).Metadata, false)
}
