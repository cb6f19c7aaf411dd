package group

import "testing"

type offsetsV3World struct{ World }

func (offsetsV3World) WritesOffsetsV3() bool { return true }

func TestAnOffsetKeepsItsTopicIDInBothVersions(t *testing.T) {
	tp := topicPartition{"orders", 0}
	for version, world := range map[byte]World{3: offsetsV3World{}, 4: new(fakeWorld)} {
		for _, want := range []commit{
			{offset: 7, expires: -1, topicID: TopicID{1, 15: 2}},
			{offset: 8, expires: -1, topicID: TopicID{3}, metadata: "größer"},
			{offset: 9, expires: -1, metadata: "as long as an id"},
		} {
			r := offsetRecord(world, "g", tp, &want)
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
