package restore

import (
	"testing"

	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
	"github.com/sluicehq/sluice/runtime/internal/tier/tierapi"
)

func TestOrdinaryExpiryIsNoTrim(t *testing.T) {
	trimmedTo := func(sourceStart record.Offset, local peer.Compared) record.Offset {
		local.Last.End = 10
		p := partitionPlan{standing: behind, backup: storedUpTo(30), point: catalog.Range{Start: sourceStart}, local: local}
		p.findTrim()
		return p.trimmed.End
	}
	want(t, "nothing deleted", trimmedTo(0, peer.Compared{}), 0)
	want(t, "a part", trimmedTo(4, peer.Compared{}), 4)
	want(t, "beyond the disks", trimmedTo(20, peer.Compared{}), 10)
	want(t, "before the backup", trimmedTo(4, peer.Compared{Start: 4, LocalStart: 4, Retained: 4}), 0)
	want(t, "by age", trimmedTo(4, peer.Compared{Retained: 4}), 0)
	want(t, "more than by age", trimmedTo(4, peer.Compared{Retained: 3}), 4)
	want(t, "by size", trimmedTo(4, peer.Compared{RetentionBytes: 1}), 0)
}

func TestOnlyLaxerRetentionIsKept(t *testing.T) {
	own := retentionConfigs(map[string]string{"cleanup.policy": "compact", "retention.ms": "5000"})
	source := retentionConfigs(map[string]string{"retention.bytes": "1", "retention.ms": "1"}, map[string]string{"retention.ms": "-1"})
	want(t, "kept", laxer(own, source), map[string]string{"cleanup.policy": "compact", "retention.bytes": "-1"})
}

func TestAKeptLogSkipsTheOffsetsThatTheSourceHasTrimmed(t *testing.T) {
	p := &partitionPlan{standing: equal, backup: storedUpTo(500), point: catalog.Range{Start: 500}, local: peer.Compared{Last: tierstore.BatchID{End: 10}, End: 20}}
	p.findTrim()
	(&topicPlan{action: keep, stored: true}).plan(p, gaps{}, true, true)
	want(t, "its start and next offset", []record.Offset{p.refill.Start, p.refill.Next}, []record.Offset{0, 500})
	want(t, "the end of its records in the report", p.row.End, 10)
}

func TestTheReportHasTheGapOfABackupFile(t *testing.T) {
	p := &partitionPlan{standing: equal, backup: storedUpTo(10), local: peer.Compared{Last: tierstore.BatchID{End: 10}, End: 510}}
	(&topicPlan{action: keep, stored: true}).plan(p, gaps{whole: true}, true, true)
	want(t, "the gap", p.row.Gap, 500)
}

func TestEvictedRecordsAreLostUnlessTheyHadExpired(t *testing.T) {
	losses := func(start, trimmed record.Offset, local peer.Compared) int {
		local.LocalStart, local.Retained = 10, 10
		p := partitionPlan{trimmed: tierstore.Span{End: start}, local: local, row: tierapi.RestoredPartition{Start: int64(start)}}
		p.tier.Trimmed, p.tier.Bytes = trimmed, 90
		var report tierapi.TierRestored
		p.describeTrim(&report)
		return len(report.Losses())
	}
	young := peer.Compared{RetentionBytes: -1, UnexpiredEnd: 10}
	want(t, "some have expired", losses(4, 0, young), 0)
	want(t, "some were trimmed", losses(4, 4, young), 1)
	want(t, "all were trimmed", losses(10, 0, young), 1)
	want(t, "all have expired", losses(10, 0, peer.Compared{RetentionBytes: -1}), 0)
	want(t, "by size", losses(10, 0, peer.Compared{RetentionBytes: 100, UnexpiredEnd: 10}), 0)
}
