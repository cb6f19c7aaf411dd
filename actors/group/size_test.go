package group

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func commitOf(group string, partitions int32) kmsg.Request {
	topic := kmsg.OffsetCommitRequestTopic{Topic: "t"}
	for p := range partitions {
		topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p})
	}
	return &kmsg.OffsetCommitRequest{Version: 8, Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{topic}}
}

func stateWithOneTopic() *State {
	return NewState(Defaults(), &fakeWorld{topics: map[string]Topic{"t": {Name: "t", ID: TopicID{1}, Partitions: 100}}}, freshID)
}

func TestDeletedGroupsLeaveNothingBehind(t *testing.T) {
	s, reader := stateWithOneTopic(), stateWithOneTopic()
	s.Step(0, &Request{Body: commitOf("stays", 1)})
	for i := range int64(1000) {
		id := fmt.Sprint(i)
		for _, body := range []kmsg.Request{commitOf(id, 1), &kmsg.DeleteGroupsRequest{Groups: []string{id}}} {
			for _, r := range s.Step(i+1, &Request{Body: body}).Records {
				if err := reader.Replay(r.Key, r.Value, -1); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	reader.dropDeleted()
	if _, due := s.Next(); !due || len(s.timers.heap) > 100 || len(reader.groups) > 0 {
		t.Errorf("%d timers are left, one is due: %v; a reader of the log has %d groups", len(s.timers.heap), due, len(reader.groups))
	}
}

// BenchmarkStateMemory reports what a group is charged, and what it takes of the heap.
func BenchmarkStateMemory(b *testing.B) {
	heap := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc)
	}
	join := func(group, member string) kmsg.Request {
		return &kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: group, MemberID: member, SubscribedTopicNames: []string{"t"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}
	}
	for _, shape := range []struct {
		name     string
		requests int
		request  func(group, member string) kmsg.Request
	}{
		{"1 offset", 1, func(group, _ string) kmsg.Request { return commitOf(group, 1) }},
		{"100 offsets", 1, func(group, _ string) kmsg.Request { return commitOf(group, 100) }},
		{"1 consumer", 1, join},
		{"10 consumers", 10, join},
		{"10 classic members", 10, func(group, _ string) kmsg.Request {
			return &kmsg.JoinGroupRequest{Group: group, SessionTimeoutMillis: 60_000, ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}}}
		}},
		{"1 streams member", 1, func(group, member string) kmsg.Request { return streamsJoin(group, member, "t") }},
		{"10 streams members", 10, func(group, member string) kmsg.Request { return streamsJoin(group, member, "t") }},
		{"10 share members", 10, func(group, member string) kmsg.Request {
			return &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: group, MemberID: member, SubscribedTopicNames: []string{"t"}}
		}},
	} {
		b.Run(shape.name, func(b *testing.B) {
			const groups = 1000
			for b.Loop() {
				s, before := stateWithOneTopic(), heap()
				s.config.StreamsInitialDelay, s.config.StreamsAssignmentInterval = 0, 0
				for i := range groups * shape.requests {
					s.Step(0, &Request{Body: shape.request(fmt.Sprint(i%groups), freshID())})
				}
				b.ReportMetric((heap()-before)/groups, "heap-B/group")
				b.ReportMetric(float64(s.bytes())/groups, "charged-B/group")
			}
		})
	}
}
