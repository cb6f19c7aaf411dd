package partitiontest

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/supervise"
)

// AwaitStall checks the tree, much faster than a watchdog, until stalled work is described with
// want; for "", until none is stalled.
func AwaitStall(t testing.TB, tree *supervise.Tree, want string) {
	t.Helper()
	for began := time.Now(); ; time.Sleep(time.Millisecond) {
		var got string
		for _, p := range tree.Check() {
			got += p.Reason + "\n"
		}
		if got == want || want != "" && strings.Contains(got, "is stalled "+want) {
			return
		}
		if time.Since(began) > time.Minute {
			t.Fatalf("the problems are %q, want %q", got, want)
		}
	}
}
