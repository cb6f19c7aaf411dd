package upsert

import "testing"

func TestListsStayFewAndKeepTheLatestDeletions(t *testing.T) {
	for _, each := range []int64{1, 600, 250_000} {
		var lists []keyList
		var total, written int64
		for range 20_000 {
			_, kept, merged := planLists(lists, each, 1)
			total += each
			next := keyList{Count: each, End: total}
			for _, l := range merged {
				next.Count += l.Count
			}
			lists, written = append(kept, next), written+next.Count
			remembered := total - (lists[0].End - lists[0].Count)
			if len(lists) > 25 || remembered < min(total, rememberedDeletions) || remembered > rememberedDeletions+maxListDeletions {
				t.Fatalf("%d deletions a commit: %d lists have %d of %d", each, len(lists), remembered, total)
			}
		}
		if written > 20*total {
			t.Errorf("%d deletions a commit: each was written %d times", each, written/total)
		}
	}
}

func TestDeletionsAreKeptWhileOlderRecordsAreRead(t *testing.T) {
	var lists []keyList
	for n := range int64(300) {
		lists = append(lists, keyList{Count: maxListDeletions, End: (n + 1) * maxListDeletions, LatestMs: 1000 + n})
	}
	lists[250].LatestMs = 5000 // of a new partition, which is ahead
	for oldestMs, want := range map[int64]int{9000: 3, 5000: 50, 1200: 100, 1: heldDeletions/maxListDeletions - 1} {
		forgotten, kept, _ := planLists(lists, maxListDeletions, oldestMs)
		if len(kept) != want || len(forgotten) != len(lists)-want {
			t.Errorf("with a record of %d ms, %d lists stay and %d go; want %d to stay", oldestMs, len(kept), len(forgotten), want)
		}
	}
}

func TestAListOutsideTheTableIsRefused(t *testing.T) {
	if _, err := ParseRemoved(`{"lists":[{"name":"../../other/metadata/v1.metadata.json"}]}`); err == nil {
		t.Fatal("the property was accepted")
	}
}
