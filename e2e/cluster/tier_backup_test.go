package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// backedUpNode is a standalone node with --tier-backup.
type backedUpNode struct{ *tieredNode }

func newBackedUpNode(t *testing.T, store tierStore, args ...string) backedUpNode {
	return backedUpNode{newTieredNode(t, store, append([]string{"--tier-backup"}, args...)...)}
}

func (n backedUpNode) restore(code int, says string, args ...string) {
	n.T.Helper()
	harness.ExpectExit(n.T, code, says, append([]string{"restore", "--server", n.Data()}, args...)...)
}

func (n backedUpNode) put(topic, value string) {
	n.T.Helper()
	if _, stderr, code := harness.CallWith(n.T, value+":"+value+"\n", "topic", "produce", topic, "--key-separator", ":", "--bootstrap-server", n.Addr); code != 0 {
		n.T.Fatalf("produce to %s: %s", topic, stderr)
	}
}

func (n backedUpNode) wantValues(topic, want string) {
	n.T.Helper()
	out, stderr, _ := harness.Call(n.T, "topic", "consume", topic, "--exit", "--bootstrap-server", n.Addr)
	if got := strings.Join(harness.SortedLines(out), " "); got != want {
		n.T.Errorf("%s has %q, want %q; %s", topic, got, want, stderr)
	}
}

// snapshot copies the stopped node's disk, and returns what puts that back.
func (n backedUpNode) snapshot() (revert func()) {
	copied := filepath.Join(harness.WorkDir(n.T), "snapshot")
	harness.CopyDir(n.T, n.Data(), copied)
	return func() {
		harness.Must(n.T, os.RemoveAll(n.Data()))
		harness.CopyDir(n.T, copied, n.Data())
	}
}

func TestTierBackupCatchesUpOldDisks(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	n := newBackedUpNode(t, directoryStore(t))
	topics := []string{"tiered", "plain", "table"}
	round := func(value string) {
		for _, topic := range topics {
			n.put(topic, value)
		}
	}
	check := func(values string) {
		t.Helper()
		n.restore(0, "complete: ", "--from-tier")
		for _, topic := range topics {
			n.wantValues(topic, values)
		}
		harness.ExpectExit(t, 0, "shop", "user", "list", "--bootstrap-server", n.Addr)
		if groups, err := n.admin.ListGroups(t.Context()); err != nil || len(groups) > 0 {
			t.Errorf("a deleted group is back: %v, %v", groups, err)
		}
	}
	n.create("tiered")
	n.topic(0, "", "create", "plain", "mistake", "--partitions", "2")
	n.topic(0, "", "create", "table", "--partitions", "1", "-c", "cleanup.policy=compact")
	round("a")
	n.put("mistake", "a")
	harness.Must(t, n.admin.CommitAllOffsets(t.Context(), "retired", kadm.OffsetsFromRecords(kgo.Record{Topic: "tiered"})))
	n.Stop()
	revert, backup := n.snapshot(), filepath.Join(n.Dir, "backup")
	harness.ExpectExit(t, 0, "", "backup", n.Data(), backup)
	n.Start()
	round("b")
	_, err := n.admin.DeleteGroup(t.Context(), "retired")
	harness.Must(t, err)
	harness.ExpectExit(t, 0, "", "user", "create", "shop", "--generate", "--bootstrap-server", n.Addr)
	n.topic(0, "", "delete", "mistake", "--yes")
	n.Stop()

	revert()
	n.Start()
	check("a b")
	round("c")
	n.restore(0, "now owns", "--take-over-tier", "--yes")
	n.Stop()

	revert()
	n.Start()
	n.awaitWarning("has replaced it")
	n.Stop()
	harness.Must(t, os.RemoveAll(n.Data()))
	harness.ExpectExit(t, 0, "", "restore", backup, n.Data())
	n.Start()
	check("a b c")
	n.put("mistake", "b")
	n.wantValues("mistake", "a b")
}

func TestTierBackupWaitsIfBothSidesHaveNewerRecords(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	store := directoryStore(t)
	n := newBackedUpNode(t, store)
	n.topic(0, "", "create", "ours", "theirs", "--partitions", "1")
	n.Stop()
	revert := n.snapshot()
	n.Start()
	n.put("ours", "stored")
	n.put("theirs", "stored")
	n.Stop()
	revert()
	store.down()
	n.Start()
	n.awaitWarning("If the tier is gone for good")
	n.command(0, "not fenced", "cluster", "unfence", "--accept-loss")
	n.put("ours", "local")
	n.put("theirs", "local")
	store.up()
	n.awaitWarning("only the tier has the records of ours-0")
	n.topic(0, "", "delete", "theirs", "--yes")
	n.restore(1, "ours-0 is incomplete", "--from-tier", "--accept-loss")
	n.wantValues("ours", "local")
	n.wantValues("theirs", "stored")
	n.restore(78, "would delete records of ours", "--take-over-tier", "--yes")
}

func TestTierBackupKeepsItsKeyAndSecrets(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	store, keys := directoryStore(t), filepath.Join(harness.WorkDir(t), "keys")
	old := harness.NewKeyFile(t, keys)
	n := newBackedUpNode(t, store, "--encryption-key-file", keys)
	n.topic(0, "", "create", "plain")
	n.put("plain", "confidential")
	n.Stop()
	store.down()
	harness.ExpectExit(t, 0, "", "encryption", "rotate", keys)
	n.Start()
	harness.ExpectExit(t, 78, "the tier of", "encryption", "retire", keys, old, n.Data())
	store.up()
	harness.Until(t, "the key is retired", func() bool {
		_, _, code := harness.Call(t, "encryption", "retire", keys, old, n.Data())
		return code == 0
	})
	n.Stop()
	files := store.files()
	for _, file := range files {
		if content, _ := os.ReadFile(file); bytes.Contains(content, []byte("confidential")) {
			t.Errorf("%s is not encrypted", file)
		}
	}
	rehearsal := newBackedUpNode(t, store, "--encryption-key-file", keys)
	rehearsal.restore(0, "complete: ", "--from-tier", "--rehearse")
	rehearsal.put("plain", "trial")
	rehearsal.wantValues("plain", "confidential trial")
	rehearsal.Stop()
	if after := store.files(); !slices.Equal(after, files) {
		t.Errorf("the rehearsal has changed the tier from %q to %q", files, after)
	}

	other := directoryStore(t)
	n.Args = []string{"--tier", other.url, "--tier-backup", "--encryption-key-file", keys}
	n.Start()
	harness.Until(t, "the backup moves to another store", func() bool { return len(other.named(".records")) > 0 })
}

func TestTierBackupHasAllThatNodesAcknowledgeWhileTheyStopInTurn(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	store := directoryStore(t)
	c := store.cluster(t, 3, "--tier-backup", "--tier-interval", "1h")
	c.StartAll()
	c.Create("tiered", 1, 3, "remote.storage.enable", "true")
	c.Create("plain", 1, 3)
	ctx, cancel := context.WithCancel(t.Context())
	var load sync.WaitGroup
	var acked [2]atomic.Int64
	topics := []string{"tiered", "plain"}
	open := c.NewClient(kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Minute))
	harness.Must(t, open.BeginTransaction())
	for i, topic := range topics {
		harness.ProduceTo(t, open, topic, 1, "never committed")
		client := c.NewClient(kgo.AllowIdempotentProduceCancellation())
		load.Go(func() {
			for ctx.Err() == nil && client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte("v")}).FirstErr() == nil {
				acked[i].Add(1)
			}
		})
	}
	harness.Until(t, "records are acknowledged", func() bool { return min(acked[0].Load(), acked[1].Load()) > 0 })
	for _, m := range c.Nodes[1:] {
		m.Stop()
	}
	cancel()
	load.Wait()

	fresh := store.cluster(t, 3, "--tier-backup")
	fresh.StartAll()
	t.Log(fresh.Nodes[2].Do("restore", "--from-tier"))
	for i, topic := range topics {
		harness.ProduceTo(t, fresh.Client(), topic, 1, "last")
		if got := strings.Fields(fresh.ReadCommitted(topic, 1, "last")[0]); int64(len(got)) <= acked[i].Load() || strings.Contains(fmt.Sprint(got), "never") {
			t.Errorf("%s has %d records from %q on; want %d and the last", topic, len(got), got[0], acked[i].Load())
		}
	}
}

func TestTierBackupRemembersWhatARestoreCouldNotRead(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	store := directoryStore(t)
	n := newBackedUpNode(t, store)
	wipe := func() {
		n.Stop()
		n.startEmpty()
	}
	n.topic(0, "", "create", "plain")
	n.put("plain", "a")
	wipe()
	object, saved := store.named(".records")[0], filepath.Join(n.Dir, "saved")
	source := filepath.Base(filepath.Join(object, "../../.."))
	harness.Must(t, os.Rename(object, saved))
	n.restore(1, "offsets 0 to 0 is missing", "--from-tier")
	harness.Must(t, os.Rename(saved, object))
	wipe()
	n.restore(1, "lacked records of plain in "+source, "--from-tier")
	n.restore(78, "would delete records of plain", "--take-over-tier", "--yes")
	n.topic(0, "", "delete", "plain", "--yes")
	n.restore(0, "0-0", "--from-tier", "--topics", "plain", "--source", source)
	n.restore(0, "now owns", "--take-over-tier", "--yes")
	n.wantValues("plain", "a")
}

func TestTierBackupOutlastsCarelessCopies(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	store := directoryStore(t)
	n := newBackedUpNode(t, store)
	n.topic(0, "", "create", "plain", "--partitions", "1")
	n.put("plain", "a")
	n.Stop()

	rehearsal := newBackedUpNode(t, store)
	rehearsal.restore(0, "complete: ", "--from-tier", "--rehearse")
	trimmed, err := rehearsal.admin.DeleteRecords(t.Context(), kadm.OffsetsFromRecords(kgo.Record{Topic: "plain"}))
	harness.Must(t, errors.Join(err, trimmed.Error()))
	rehearsal.restore(78, "plain-0 that were deleted in this rehearsal", "--take-over-tier", "--yes")
	rehearsal.Stop()

	withoutBackup := backedUpNode{newTieredNode(t, store)}
	withoutBackup.restore(0, "complete: ", "--from-tier")
	withoutBackup.put("plain", "b")
	withoutBackup.Stop()
	n.Start()
	n.awaitWarning("has replaced it")
	last := newBackedUpNode(t, store)
	last.restore(0, "complete: ", "--from-tier")
	last.wantValues("plain", "a b")
}

func TestTierBackupHasThePositionsOfHosts(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	f := newEdgeFleet(t, 1, "127.0.0.1", "--tier", directoryStore(t).url, "--tier-backup")
	n := f.Nodes[1]
	positions := func() (list []string) {
		described, err := f.Admin().DescribeProducers(t.Context(), kadm.TopicsSet{"lines": {0: {}, 1: {}, 2: {}}})
		harness.Must(t, err)
		for _, p := range described.SortedProducers() {
			list = append(list, fmt.Sprint(p.Partition, p.ProducerID, p.ProducerEpoch, p.LastSequence))
		}
		return list
	}
	harness.ExpectExit(t, 0, "", "topic", "alter", "lines", "--config", "remote.storage.enable=true", "--bootstrap-server", n.Kafka, "--command-config", f.login())
	f.run(0, "no host matches", "deploy", f.topology())
	h := f.host("web-1", "--label", "role=web").start()
	h.write(600)
	f.awaitLines()
	before := positions()

	n.Stop()
	harness.Must(t, os.RemoveAll(n.Data))
	n.Start()
	f.run(0, "complete: ", "restore", "--from-tier", "--keep-offsets")
	n.Kill()
	n.Start()
	f.One = f.NewClient(harness.AsInitialAdmin(t, f.secure)...) // the cluster has another id
	if after := positions(); len(before) == 0 || !slices.Equal(after, before) {
		t.Errorf("the host is at %q, and was at %q", after, before)
	}
	h.write(600)
	if duplicates := f.awaitLines(); duplicates != 0 {
		t.Errorf("%d lines are in the topic twice", duplicates)
	}
}

func TestTierBackupOfDisksFromBeforeTheFirstUploadIsComplete(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	n := newBackedUpNode(t, directoryStore(t))
	n.topic(0, "", "create", "late", "--partitions", "1")
	n.put("late", "a")
	n.Stop()
	revert := n.snapshot()
	n.Start()
	n.topic(0, "", "alter", "late", "-c", "remote.storage.enable=true")
	n.Stop()
	revert()
	n.Start()
	n.restore(0, "complete: ", "--from-tier")
	n.put("late", "b")
	n.Stop()
	n.startEmpty()
	n.restore(0, "complete: ", "--from-tier")
	n.wantValues("late", "a b")
}

func TestABackupFromBeforeARestoredClustersFirstCatalogCatchesUp(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	store := directoryStore(t)
	n := newBackedUpNode(t, store, autoCreate)
	n.putNew("plain", "a")
	n.Stop()
	n.startEmpty()
	n.restore(0, "complete: ", "--from-tier")
	n.Kill() // usually before its first catalog
	backup := filepath.Join(n.Dir, "backup")
	harness.ExpectExit(t, 0, "", "backup", n.Data(), backup)
	n.Start()
	n.put("plain", "b")
	n.Stop()
	harness.Must(t, os.RemoveAll(n.Data()))
	harness.ExpectExit(t, 0, "", "restore", backup, n.Data())
	n.Start()
	n.restore(0, "", "--from-tier")
	n.wantValues("plain", "a b")
}
