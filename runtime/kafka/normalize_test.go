package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestMetadataFindsATopicByItsIDWhateverTheName(t *testing.T) {
	w := startWhole(t, func(o *Options) { o.AutoCreateTopics = true })
	req := &kmsg.MetadataRequest{AllowAutoTopicCreation: true}
	want := []string{"a", "b", "c", "d", "e", "f"} // more than repeatsKept
	for _, topic := range want {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{TopicID: w.topic(topic, 1)})
	}
	req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{TopicID: [16]byte{9}})
	for kind, name := range map[string]*string{"null": nil, "empty": new(""), "another": new("other")} {
		for i := range req.Topics {
			req.Topics[i].Topic = name
		}
		got := ask[*kmsg.MetadataResponse](w, 13, req).Topics
		if len(got) != len(req.Topics) {
			t.Fatalf("%s name: %d topics, want %d", kind, len(got), len(req.Topics))
		}
		for i, topic := range want {
			if got[i].ErrorCode != 0 || *got[i].Topic != topic {
				t.Errorf("%s name: %+v, want topic %s", kind, got[i], topic)
			}
		}
		if unknown := got[len(want)]; unknown.ErrorCode != kerr.UnknownTopicID.Code || unknown.Topic != nil {
			t.Errorf("%s name and an unknown id: %+v", kind, unknown)
		}
	}
}
