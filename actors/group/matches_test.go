package group

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestARegexIsMatchedAgainOnlyAfterAChange(t *testing.T) {
	s := newScenario(t)
	regex, client, hidden := ".*", Client{Principal: "User:alice"}, "b"
	heartbeat := func(after string, wantChecks int, want ...string) {
		t.Helper()
		body := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		body.Version, body.Group, body.MemberID, body.RebalanceTimeoutMillis = 1, "g", "m", 1000
		body.SubscribedTopicRegex, body.Topics = new(regex), []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		if g := s.state.groups["g"]; g != nil {
			body.MemberEpoch = g.consumer.members["m"].Epoch
		}
		checks := 0
		s.state.Step(0, &Request{Client: client, Body: body, Matchable: func(topic string) bool {
			checks++
			return topic != hidden
		}})
		if got := s.state.groups["g"].consumer.members["m"].Matches; checks != wantChecks || !slices.Equal(got, want) {
			t.Errorf("after %s: %d checks and the topics %v, want %d and %v", after, checks, got, wantChecks, want)
		}
	}
	heartbeat("joining", 2, "a")
	heartbeat("no change", 0, "a")
	hidden = "a"
	s.state.Step(0, World(s.world.clone()))
	heartbeat("new metadata", 2, "b")
	client.Principal, hidden = "User:bob", ""
	heartbeat("another login", 2, "a", "b")
	regex = "a"
	heartbeat("another regex", 1, "a")
}
