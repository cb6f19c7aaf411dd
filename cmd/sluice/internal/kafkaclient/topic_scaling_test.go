package kafkaclient

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestWhatATopicSaysOfItsScaling(t *testing.T) {
	offsets := func(at ...int64) kadm.FetchOffsetsResponse {
		of := map[int32]kadm.OffsetResponse{}
		for p, o := range at {
			of[int32(p)] = kadm.OffsetResponse{Offset: kadm.Offset{Topic: "orders", Partition: int32(p), At: o}}
		}
		return kadm.FetchOffsetsResponse{Fetched: kadm.OffsetResponses{"orders": of}}
	}
	groups := kadm.FetchOffsetsResponses{"behind": offsets(10, 19, 0, 0), "there": offsets(10, 20, 0, 0), "new": offsets(5, 5, 5, 5)}
	for _, c := range []struct {
		generations string
		want        []string
	}{
		{"", nil},
		{"2=10,-1 4", []string{"grew from 2 partitions to 4: groups get the new ones once no producer uses the old count (scale.settle.ms)"}},
		{"2=10,20 4", []string{"group behind gets partitions 2 to 3 when it has read partition 1 up to 20; it is at 19"}},
		{"2=0,0 4", nil},
		{"4=0,0,-1,7 2", []string{"shrinking from 4 partitions to 2: waiting for 1 with records, producers or lagging groups; retention or sluice topic trim empties them"}},
	} {
		if got := scaling("orders", generationsOf(c.generations), groups); !slices.Equal(got, c.want) {
			t.Errorf("%s:\n%q, want\n%q", c.generations, got, c.want)
		}
	}
}
