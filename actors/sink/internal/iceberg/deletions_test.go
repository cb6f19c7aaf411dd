package iceberg

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/internal/rewrite"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// The topic has grown, so the row is in partition 0 and its deletion in partition 1.
func TestARowStaysDeletedWhileItsPartitionLagsBehindManyDeletions(t *testing.T) {
	tier.Full(t)
	const epochMs, deletionsEach = 1_700_000_000_000, 250_000
	r := newRig(t, "t")
	r.compacted = true
	n := r.start()
	add := func(partition int, key, body string, ms int64) {
		r.events = append(r.events, event{"t", key, body, partition, int64(len(r.events)), epochMs + ms})
	}
	add(1, "deleted", "", 100)
	for round := range int64(6) {
		add(0, "busy", `{"v":"1"}`, round)
		for i := range deletionsEach {
			add(1, fmt.Sprint(round, " ", i), "", 200+round)
		}
		n.commit()
	}
	n.Abandon()
	n = r.start() // a run's index outlasts the lists
	add(0, "deleted", `{"v":"2"}`, 50)
	n.commit()
	r.expect("t", "_key v", "busy 1")

	add(1, "another", "", 300) // with the lag gone, the oldest deletions go
	n.commit()
	n.Abandon()
	n = r.start()
	add(0, "new", `{"v":"3"}`, 400)
	n.commit()
	warning := r.statusOf("t").Warning
	if warning != "" {
		t.Errorf("a new row has the warning %q", warning)
	}
	add(0, "deleted", `{"v":"2"}`, 50)
	n.commit()
	warning = r.statusOf("t").Warning
	if !strings.Contains(warning, "older than the deletions") {
		t.Errorf("a record from before a forgotten deletion has the warning %q", warning)
	}
}

// Spark's remove_orphan_files deletes the lists, since no snapshot names them.
func TestARedriveNeedsForceAfterAnotherEngineHasRemovedTheDeletedKeys(t *testing.T) {
	const epochMs = 1_700_000_000_000
	for name, isMerged := range map[string]bool{"the table still names the list": false, "a later list has taken its place": true} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, "t")
			r.compacted = true
			n := r.start()
			add := func(key, body string, ms int64) {
				r.events = append(r.events, event{"t", key, body, 0, int64(len(r.events)), epochMs + ms})
				n.commit()
			}
			add("deleted", `{"v":"1"}`, 100)
			add("deleted", "", 200)
			add("kept", `{"v":"1"}`, 250) // its commit reads the list
			lists, err := filepath.Glob(filepath.Join(r.dirOf("t"), "metadata", "*.keys"))
			if err != nil || len(lists) != 1 {
				t.Fatalf("the table has the lists %v, %v; want one", lists, err)
			}
			r.must(os.Remove(lists[0]))
			if isMerged {
				add("another", "", 300)
			}
			n.Abandon()
			n = r.start() // a run's index outlasts the lists
			letter := event{"t", "deleted", `{"v":"1"}`, 0, 0, epochMs + 100}
			n.redrive(letter)
			n.commit()
			r.expect("t", "_key", "kept")
			if len(r.letters) != 1 || !strings.Contains(r.letters[0], "--header sluice.force=true") {
				t.Fatalf("a record from before a removed deletion has the dead letters %q", r.letters)
			}

			forced := batchOf([]event{letter})
			forced.Origin = rewrite.LettersOrigin + "0"
			forced.Views[0].Slab.SetHeader(0, forceHeader, []byte("true"))
			r.must(n.Deliver(n.ctx, forced))
			n.commit()
			r.expect("t", "_key", "deleted", "kept")
		})
	}
}
