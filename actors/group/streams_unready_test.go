package group

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/group/internal/streams"
)

// beatAt sends a heartbeat at a time, and wants the group named with these words, or not at all.
func (th *streamThread) beatAt(at string, words ...string) {
	s := th.s
	s.t.Helper()
	s.command("at " + at)
	th.beat()
	got := s.state.unready.list()
	if len(got) != min(len(words), 1) {
		s.t.Fatalf("at %s the groups %q are named, want %q", at, got, words)
	}
	for _, word := range words {
		if !strings.Contains(got[0].Cause+" "+got[0].Reason, word) {
			s.t.Errorf("at %s: got %q, want %q in it", at, got[0], word)
		}
	}
}

func TestAStreamsGroupIsNamedWhileACauseLasts(t *testing.T) {
	s := streamsScenario(t)
	s.command("topic a 0")
	th := &streamThread{s: s, id: "m", process: "p", changelogs: []kmsg.TopicInfo{{Topic: "store"}}}
	th.beatAt("0s")
	th.beatAt("14s")
	th.beatAt("15s", streams.CauseSourceTopics, `group "g"`, "topics a are missing", "sluice topic create")

	s.command("topic a 4")
	th.beatAt("20s") // its internal topic is missing, as at any start
	th.beatAt("35s", streams.CauseInternalTopics, "store")
	s.state.unready.createFailed("g", errors.New("no ACL"))
	th.beatAt("40s", "cannot be created: no ACL")

	s.command("topic store 2")
	th.beatAt("45s")
	th.beatAt("60s", streams.CausePartitions, "has 2 partitions and needs 4; reset the application")

	s.command("topic store 4")
	th.beatAt("65s")
	th.beatAt("85s")

	s.state.group("g").streams.topology.Epoch++
	th.beatAt("90s")
	th.beatAt("105s", streams.CauseStaleTopology, "1 of its 1 members")
}

func TestAnApplicationInACrashLoopIsNamedAndOneThatHasStoppedIsNot(t *testing.T) {
	s := streamsScenario(t)
	s.command("topic a 0")
	th := &streamThread{s: s, id: "m", process: "p"}
	leaveAt := func(at string) {
		th.epoch = leaving
		th.beatAt(at)
		th.epoch = joining
	}
	th.beatAt("0s")
	leaveAt("10s")
	th.beatAt("20s", streams.CauseSourceTopics)
	leaveAt("30s")
	th.beatAt("2m")
}
