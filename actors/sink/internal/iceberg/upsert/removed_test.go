package upsert

import "testing"

func TestListsStayFewAndKeepTheLatestDeletions(t *testing.T) {
	for _, each := range []int64{1, 600, 250_000} {
		var lists []keyList
		var total, written int64
		for range 20_000 {
			kept, merged := planLists(lists, each)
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

func TestAListOutsideTheTableIsRefused(t *testing.T) {
	if _, err := ParseRemoved(`{"lists":[{"name":"../../other/metadata/v1.metadata.json"}]}`); err == nil {
		t.Fatal("the property was accepted")
	}
}
