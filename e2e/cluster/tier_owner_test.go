package cluster

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func newOwner(t *testing.T, store tierStore) backedUpNode {
	n := newBackedUpNode(t, store, "--tier-interval", "1s")
	n.topic(0, "", "create", "plain", "--partitions", "1")
	n.put("plain", "a")
	n.awaitPoint()
	return n
}

// awaitPoint waits for a restore point that has all that was acknowledged so far.
func (n backedUpNode) awaitPoint() {
	now := time.Now()
	harness.Until(n.T, "a restore point", func() bool { return tierOf(n.T, n.Run.HTTP).RestorePoint.After(now) })
}

func (n backedUpNode) command(code int, says string, args ...string) {
	n.T.Helper()
	harness.ExpectExit(n.T, code, says, append(args, "--server", n.Data())...)
}

// cloneTo gives a stopped node the disk of n. In a clone of the block device, files keep their identity.
func (n backedUpNode) cloneTo(clone backedUpNode, blocks bool) {
	harness.Must(n.T, os.RemoveAll(clone.Data()))
	harness.CopyDir(n.T, n.Data(), clone.Data())
	if owner := filepath.Join(clone.Data(), "node"); blocks {
		harness.Must(n.T, os.Remove(owner))
		harness.Must(n.T, os.Link(filepath.Join(n.Data(), "node"), owner))
	}
}

func TestACloneDisplacesItsOriginalOnlyByForce(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, blocks := range map[string]bool{"files": false, "blocks": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			store := directoryStore(t)
			n, clone := newOwner(t, store), newBackedUpNode(t, store, "--tier-interval", "1s")
			clone.Stop()
			harness.Halt(n.Run)
			n.cloneTo(clone, blocks)
			harness.Must(t, n.Run.Cmd.Process.Signal(syscall.SIGCONT))
			clone.Start()
			clone.awaitWarning("another copy of these disks")
			clone.command(1, "", "cluster", "health")
			clone.restore(0, "rehearsal", "--from-tier", "--rehearse")
			clone.put("plain", "trial")
			refusal := harness.ExpectExit(t, 78, "the original is running", "restore", "--server", clone.Data(), "--take-over-tier", "--yes", "--accept-loss")
			if !regexp.MustCompile(`it writes to [0-9a-f]{16}\. `).MatchString(refusal) {
				t.Errorf("the refusal does not name the original's directory in the tier: %s", refusal)
			}
			n.put("plain", "b")
			n.wantValues("plain", "a b")
			n.command(0, "", "cluster", "health")

			clone.restore(0, "now owns", "--take-over-tier", "--yes", "--accept-loss", "--force")
			n.awaitWarning("has replaced it")
		})
	}
}

func TestAMovedDiskGoesOnAndAStoppedOriginalCanReturn(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	store := directoryStore(t)
	n, moved := newOwner(t, store), newBackedUpNode(t, store, "--tier-interval", "1s")
	moved.Stop()
	n.Kill()
	n.cloneTo(moved, true)
	moved.Start()
	moved.put("plain", "b")
	moved.awaitPoint()
	moved.Stop()
	if dirs := store.named("origin"); len(dirs) != 1 {
		t.Errorf("a move has begun a directory: %q", dirs)
	}

	moved.cloneTo(n, false)
	n.Start()
	n.restore(0, "complete: ", "--from-tier")
	n.topic(0, "", "delete", "plain", "--yes")
	n.Stop()
	moved.Start()
	moved.awaitWarning("has replaced it")
	moved.restore(0, "now owns", "--take-over-tier", "--yes", "--accept-loss")
	moved.Kill()
	moved.Start()
	moved.put("plain", "c")
	moved.wantValues("plain", "a b c")
}

func TestARestoreLeavesOutWhatADiscardedCloneWroteToEmptyPartitions(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	store := directoryStore(t)
	n, clone := newOwner(t, store), newBackedUpNode(t, store, "--tier-interval", "1s")
	n.topic(0, "", "create", "empty", "--partitions", "1")
	n.topic(0, "", "create", "tiered", "--partitions", "1", "--config", "remote.storage.enable=true")
	clone.Stop()
	n.Stop()
	n.cloneTo(clone, true)
	clone.Start()
	clone.put("empty", "trial")
	clone.put("tiered", "trial")
	clone.awaitPoint()
	n.Start()
	n.awaitWarning("another copy of these disks")
	clone.Stop()
	n.restore(0, "now owns", "--take-over-tier", "--yes", "--accept-loss")
	n.awaitPoint()
	n.Stop()

	restored := newBackedUpNode(t, store)
	restored.restore(0, "complete: ", "--from-tier")
	restored.wantValues("plain", "a")
	for _, topic := range []string{"empty", "tiered"} {
		restored.put(topic, "b")
		restored.wantValues(topic, "b")
	}
}

func TestACloneThatWasTriedWithACopyOfTheStoreIsStillAClone(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	store, copied := directoryStore(t), directoryStore(t)
	n, clone := newOwner(t, store), newBackedUpNode(t, copied, "--tier-interval", "1s")
	clone.Stop()
	n.Stop()
	n.cloneTo(clone, true)
	harness.CopyDir(t, strings.TrimPrefix(store.url, "file://"), strings.TrimPrefix(copied.url, "file://"))
	n.Start()
	for range 3 { // each start raises its sequence
		clone.Start()
		clone.put("plain", "trial")
		clone.Stop()
	}
	clone.Args = n.Args
	clone.Start()
	clone.awaitWarning("another copy of these disks")
	n.put("plain", "b")
}

func TestARehearsingStandbyIsNotReplacedByACopy(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	store := directoryStore(t)
	west := newStandbyOf(t, newOwner(t, directoryStore(t)), store)
	west.command(0, "", "link", "failover", "main", "--rehearse")
	newBackedUpNode(t, store).restore(0, "so this is a rehearsal", "--from-tier")
}

func newStandbyOf(t *testing.T, primary backedUpNode, store tierStore) backedUpNode {
	n := newBackedUpNode(t, store, "--tier-interval", "1s")
	n.command(0, "", "link", "create", "main", "--from", primary.Addr, "--standby")
	harness.Until(t, "the standby has the records", func() bool { return n.offset("plain", -1) == 1 })
	n.awaitPoint()
	return n
}

func TestASharedStoreKnowsOfAFailover(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	store := directoryStore(t)
	east := newOwner(t, store)
	west := newStandbyOf(t, east, store)
	east.Stop()
	elsewhere := newBackedUpNode(t, store, "--tier-interval", "1s")
	elsewhere.Stop()
	east.cloneTo(elsewhere, true)
	elsewhere.Start() // where the link does not reach it
	west.command(1, "in the tier", "link", "failover", "main")
	west.command(0, "", "link", "failover", "main", "--force")
	elsewhere.awaitWarning("sluice link reverse")
	elsewhere.command(78, "the new primary may be running", "cluster", "unfence", "--accept-loss")
	west.put("plain", "b")
	west.Stop()

	restored := newBackedUpNode(t, store, "--tier-interval", "1s")
	restored.restore(0, "complete: ", "--from-tier")
	restored.wantValues("plain", "a b")
}

func TestAnOldPrimaryTellsItsOwnStoreOfAFailover(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	store := directoryStore(t)
	east := newOwner(t, store)
	west := newStandbyOf(t, east, directoryStore(t))
	west.command(0, "", "link", "failover", "main", "--force")
	east.awaitWarning("sluice link reverse main")
	east.command(78, "the new primary may be running", "cluster", "unfence", "--accept-loss")
	west.Stop()
	east.Stop()
	east.startEmpty()
	east.restore(1, "no longer the primary", "--from-tier")
	east.command(1, "", "cluster", "health")

	east.command(0, "not fenced", "cluster", "unfence", "--accept-loss")
	west.Start()
	west.awaitWarning("the other site was unfenced")
	west.command(78, "hears from", "cluster", "unfence", "--accept-loss")
	east.put("plain", "b")
	east.wantValues("plain", "a b")
}
