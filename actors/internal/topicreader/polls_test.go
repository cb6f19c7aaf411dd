package topicreader

import (
	"fmt"
	"slices"
	"testing"
)

func TestOnlyTheOldestSessionsPollsAreForgotten(t *testing.T) {
	values := map[string][]byte{begunKey: []byte("1")}
	for n := range pollSessionsMax {
		values[fmt.Sprint(pollsPrefix, 1_800_000_000+n, "-X")] = []byte("1")
	}
	if got, want := oldestPollKeys(values), []string{"polls/1800000000-X"}; !slices.Equal(got, want) {
		t.Errorf("forgot %q, want %q", got, want)
	}
}
