package partition_test

import (
	"slices"
	"testing"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

func hideRange(r partition.Ref, hidden partitionlog.HiddenRange) {
	config := r.Config()
	config.Cuts = &partition.TopicHiddenRanges{r.ID().Index: {hidden}}
	r.Configure(config)
}

func TestReadsAndTimeLookupsSkipAHiddenRange(t *testing.T) {
	r := newNode(t, t.TempDir()).start(orders)
	for _, at := range []int64{100, 900, 300} {
		b := record.Builder{At: at}
		b.Add(nil, []byte("x"))
		mustProduce(t, r, b.Batch())
	}
	hideRange(r, partitionlog.HiddenRange{From: 1, To: 2, Epoch: r.LeaderEpoch(), Open: map[int64]record.Offset{7: 0}})
	if got, want := values(t, r), []string{"0 x", "2 x"}; !slices.Equal(got, want) {
		t.Errorf("read %q, want %q", got, want)
	}
	if o, _, _, err := r.OffsetAt(200); o != 2 {
		t.Errorf("time 200 is at offset %d (%v), want 2", o, err)
	}
	if _, ts, _, err := r.MaxTimestamp(); ts != 300 {
		t.Errorf("the greatest time is %d (%v), want 300", ts, err)
	}
	if got, err := r.AbortedIn(0, 1, true); !slices.Equal(got, []partitionlog.Aborted{{Producer: 7, Last: 1}}) {
		t.Errorf("aborted before the hidden range: %v (%v), want producer 7", got, err)
	}
	if got, err := r.AbortedIn(2, 3, true); len(got) > 0 {
		t.Errorf("aborted after the hidden range: %v (%v), want none", got, err)
	}
	hideRange(r, partitionlog.HiddenRange{From: 1, To: 2, Epoch: r.LeaderEpoch() - 1})
	if got := values(t, r); len(got) != 3 {
		t.Errorf("with a hidden range of an earlier epoch: read %q, want all", got)
	}
}

func TestAHiddenRecordSupersedesNothing(t *testing.T) {
	r, wait := compacted(t, newNode(t, t.TempDir()), partition.ID{Topic: "table"}, nil)
	hideRange(r, partitionlog.HiddenRange{From: 2, To: 3, Epoch: r.LeaderEpoch()})
	for _, b := range []record.Batch{old("a", "kept"), old("b", "old"), old("a", "cut"), old("b", "new"), old("c", "last")} {
		mustProduce(t, r, b)
	}
	for want := []string{"0 kept", "3 new", "4 last"}; !slices.Equal(values(t, r), want); {
		wait()
	}
}
