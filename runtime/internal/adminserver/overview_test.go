package adminserver

import (
	"testing"

	"github.com/sluicehq/sluice/runtime/admin"
)

func TestOverviewWarnsOnceOfWaitingLetters(t *testing.T) {
	queue := func(sink string, letters int64) admin.DeadLetterQueue {
		return admin.DeadLetterQueue{Agent: "a1", Category: "sink", Component: sink, Letters: letters}
	}
	queues := []admin.DeadLetterQueue{queue("empty", 0), queue("k1", 6)}
	got := appendWaitingLetters(nil, queues)
	if len(got) != 1 || got[0].Path != "agent/a1/sink/k1" || got[0].Reason != "6 events wait in the dead-letter queue" {
		t.Fatalf("got %+v, want a warning of the 6 letters of k1", got)
	}
	if again := appendWaitingLetters(got, queues); len(again) != 1 {
		t.Errorf("a queue that is mentioned already is mentioned again: %+v", again)
	}
}
