package syncer

import (
	"strings"
	"testing"
)

func TestOnlyAUsersTopicShouldMakeWayForAMirror(t *testing.T) {
	for topic, advised := range map[string]bool{"orders": true, "_schemas": false, "sluice.state.a.c": false, "sluice.channel.a.c": false} {
		if err := ExistsHere(topic); strings.Contains(err.Error(), "delete it") != advised {
			t.Errorf("%s: got %q, want the advice to delete it: %t", topic, err, advised)
		}
	}
}
