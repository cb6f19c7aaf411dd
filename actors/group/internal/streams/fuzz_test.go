package streams

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/testing/fuzztest"
)

func FuzzTopology(f *testing.F) {
	seed, err := json.Marshal(kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
		{SubtopologyID: "0", SourceTopics: []string{"a", "b"}, RepartitionSinkTopics: []string{"r"},
			CopartitionGroups: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup{{SourceTopics: []int16{0, 1}}}},
		{SubtopologyID: "1", RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: "r"}}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: "c"}}},
	}})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(seed)
	f.Fuzz(func(t *testing.T, request []byte) {
		fuzztest.LimitAllocation(t, len(request))
		var wire kmsg.StreamsGroupHeartbeatRequestTopology
		if json.Unmarshal(request, &wire) != nil {
			return
		}
		topology, err := ParseTopology(&wire)
		if err != nil {
			return
		}
		if stored, err := topology.asStored(); err != nil || !reflect.DeepEqual(stored, topology) {
			t.Errorf("%+v is stored as %+v (%v)", topology, stored, err)
		}
	})
}
