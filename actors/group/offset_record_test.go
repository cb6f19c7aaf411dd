package group

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAnOffsetKeepsItsTopicIDInBothVersions(t *testing.T) {
	tp := topicPartition{"orders", 0}
	for _, version := range []byte{3, 4} {
		for _, want := range []commit{
			{offset: 7, expires: -1, topicID: TopicID{1, 15: 2}},
			{offset: 8, expires: -1, topicID: TopicID{3}, metadata: "größer"},
			{offset: 9, expires: -1, metadata: "as long as an id"},
		} {
			r := offsetRecord("g", tp, &want)
			if version == 4 { // as stored logs have it
				v := kmsg.OffsetCommitValue{Version: 4, Offset: want.offset, Metadata: want.metadata, TopicID: want.topicID}
				r.Value = v.AppendTo(nil)
			}
			if want.topicID != (TopicID{}) && r.Value[1] != version {
				t.Errorf("the value has version %d, want %d", r.Value[1], version)
			}
			s := NewState(Defaults(), new(fakeWorld), freshID)
			if err := s.Replay(r.Key, r.Value, -1); err != nil {
				t.Fatal(err)
			}
			if got := s.groups["g"].offsets[tp]; got.offset != want.offset || got.metadata != want.metadata || got.topicID != want.topicID {
				t.Errorf("version %d: got %+v, want %+v", version, got, want)
			}
		}
	}
}
