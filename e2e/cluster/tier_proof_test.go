package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/admin"
)

const autoCreate = "--auto-create-topics=true"

// storeCopy has the content of files of a directoryStore, by path.
type storeCopy map[string][]byte

func copyStore(store tierStore) storeCopy {
	files := storeCopy{}
	for _, path := range store.files() {
		content, err := os.ReadFile(path)
		if errors.Is(err, os.ErrNotExist) { // a node has replaced it, and the listing lacks the new one
			return copyStore(store)
		}
		if err == nil {
			files[path] = content
		}
	}
	return files
}

// putBack writes the files whose path has part.
func (c storeCopy) putBack(t *testing.T, part string) {
	for path, content := range c {
		if strings.Contains(path, part) {
			harness.Must(t, os.WriteFile(path, content, 0o600))
		}
	}
}

// each changes the files whose path has part.
func (c storeCopy) each(t *testing.T, part string, change func(path string) error) {
	for path := range c {
		if strings.Contains(path, part) {
			harness.Must(t, change(path))
		}
	}
}

// putNew writes as a client that has its topic created.
func (n backedUpNode) putNew(topic, value string) {
	n.T.Helper()
	harness.Must(n.T, n.newClient(kgo.AllowAutoTopicCreation()).ProduceSync(n.T.Context(), &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr())
}

func (n backedUpNode) dryRun() (r admin.TierRestored) {
	n.T.Helper()
	out, stderr, _ := harness.Call(n.T, "restore", "--from-tier", "--dry-run", "-o", "json", "--server", n.Data())
	if err := json.Unmarshal([]byte(out), &r); err != nil {
		n.T.Fatalf("%v: %s", err, stderr)
	}
	return r
}

func TestRestoreIsCompleteOnlyWithTheFilesOfTheLastStop(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	store := directoryStore(t)
	n := newBackedUpNode(t, store, "--tier-interval", "1s")
	n.topic(0, "", "create", "plain", "--partitions", "1")
	n.put("plain", "a")
	n.Stop()
	old := copyStore(store)
	n.Start()
	running := copyStore(store)
	n.put("plain", "b")
	n.Stop()
	last := copyStore(store)

	fresh := newBackedUpNode(t, store)
	fill := func(with storeCopy) {
		copyStore(store).each(t, "", os.RemoveAll)
		old.putBack(t, "")
		with.putBack(t, "")
	}
	// Each kind of file is copied or not. With none, the store is that of the first stop.
	kinds := []string{"/stopped-", "/alive-", "/catalog-", ".backup/"}
	for copied := range 1 << len(kinds) {
		fill(nil)
		for i, kind := range kinds {
			if copied>>i&1 == 1 {
				last.putBack(t, kind)
			}
		}
		if r, want := fresh.dryRun(), copied == 0 || copied|0b10 == 0b1111; r.Complete != want {
			t.Errorf("with %04b of %v, from the right: got %+v, want complete=%v", copied, kinds, r, want)
		}
	}
	fill(running)
	if r := fresh.dryRun(); r.Complete {
		t.Errorf("just after a start: got %+v", r)
	}
	damage := func(path string) error { return os.Truncate(path, 20) }
	fill(last)
	last.each(t, ".manifest", damage)
	if r := fresh.dryRun(); !r.Complete {
		t.Errorf("with the manifest only in the last object's footer: got %+v", r)
	}
	for _, kind := range []string{"/stopped-", ".backup/", "/catalog-"} {
		fill(last)
		last.each(t, kind, damage)
		if r := fresh.dryRun(); r.Complete {
			t.Errorf("with damage to %s: got %+v", kind, r)
		}
	}
	fresh.restore(1, "last catalog is missing or damaged", "--from-tier")
	fresh.wantValues("plain", "a b")
}

func TestRestoreIsNotFooledByTheStopsOfARollingRestart(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	store := directoryStore(t)
	c := store.cluster(t, 3, "--tier-backup")
	c.StartAll()
	c.Create("plain", 1, 3)
	harness.ProduceTo(t, c.Client(), "plain", 1, "a")
	var stale []storeCopy
	for _, m := range c.Others() {
		m.Stop()
		stale = append(stale, copyStore(store))
		m.Start()
		c.AwaitInSync("plain", 1, 3)
	}
	for _, files := range stale {
		files.putBack(t, "/stopped-")
	}
	newBackedUpNode(t, store).restore(0, "rehearsal", "--from-tier")

	for _, m := range c.Others() {
		m.Stop()
	}
	fresh := newBackedUpNode(t, store)
	fresh.restore(0, "complete: ", "--from-tier", "--dry-run")
	stale[0].putBack(t, "/stopped-1")
	fresh.restore(0, "node 1 ran again", "--from-tier", "--dry-run")
}

func TestRestoreSeesOnTheDisksThatTheSourceRanWithoutItsStore(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	store := directoryStore(t)
	n := newBackedUpNode(t, store, autoCreate)
	n.putNew("plain", "a")
	n.Stop()
	store.down()
	n.Start()
	n.put("plain", "b")
	backup := filepath.Join(n.Dir, "backup")
	n.Kill()
	harness.ExpectExit(t, 0, "", "backup", n.Data(), backup)
	store.up()
	newBackedUpNode(t, store).restore(0, "cannot show a later run", "--from-tier", "--dry-run")
	harness.Must(t, os.RemoveAll(n.Data()))
	harness.ExpectExit(t, 0, "", "restore", backup, n.Data())
	n.Start()
	n.restore(0, "ran again", "--from-tier")
	n.wantValues("plain", "a b")
}

func TestRestoreSaysWhichPasswordsItReplaces(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f := newEdgeFleet(t, 1, "127.0.0.1", "--tier", directoryStore(t).url, "--tier-backup")
	n := f.Nodes[1]
	newPassword := func() {
		harness.ExpectExit(t, 0, "", "user", "create", "shop", "--generate", "--bootstrap-server", n.Kafka, "--command-config", f.login())
	}
	newPassword()
	login, err := os.ReadFile(f.login())
	harness.Must(t, err)
	password := string(regexp.MustCompile(`password="(.*)"`).FindSubmatch(login)[1]) // with another salt
	altered, err := f.Admin().AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{{User: "admin", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: password}})
	harness.Must(t, errors.Join(err, altered.Error()))
	n.Stop()
	harness.Must(t, os.RemoveAll(n.Data))
	n.Start()
	newPassword()
	for _, flag := range []string{"--dry-run", "--dry-run=false", "--dry-run=false"} { // before, during and after
		out := f.run(0, `the password of user "shop" is replaced`, "restore", "--from-tier", flag)
		if strings.Count(out, "your own login") != 1 {
			t.Errorf("%s does not name the admin's login once:\n%s", flag, out)
		}
	}
}

func TestRestoreDropsWhatEarlyClientsWroteOnlyWithItsFlag(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, flags := range map[string][]string{"before": {"--offset-gap", "500"}, "while watching": nil, "rehearsal": {"--rehearse"}, "undelete": {"--topics", "plain"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			store := directoryStore(t)
			n := newBackedUpNode(t, store, "--tier-interval", "5s", autoCreate)
			n.putNew("plain", "stored")
			n.putNew("idle", "stored")
			n.Stop()
			if name == "undelete" {
				n.Start()
				n.topic(0, "", "delete", "plain", "--yes")
			} else {
				n = newBackedUpNode(t, store, autoCreate)
				n.topic(0, "", "create", "idle")
			}
			var command *runningRestore
			if name == "while watching" {
				copyStore(store).each(t, "/stopped-", os.Remove)
				command = startRestore(t, n.Data())
				harness.Until(t, "the restore watches", func() bool { return strings.Contains(tierOf(t, n.Data()).RestoreStep, "watching") })
			}
			n.putNew("plain", "early")
			n.putNew("other", "early")
			if command == nil {
				command = startRestore(t, n.Data(), flags...)
			}
			err := command.Wait()
			_, remedy, found := strings.Cut(command.stderr.String(), "run: sluice ")
			if !found || command.ProcessState.ExitCode() != 78 {
				t.Fatalf("got %v, want a refusal with a command:\n%s%s", err, &command.stdout, &command.stderr)
			}
			n.wantValues("plain", "early")

			ctx, cancel := context.WithCancel(t.Context())
			var load sync.WaitGroup
			defer load.Wait()
			defer cancel()
			client := n.newClient(kgo.AllowAutoTopicCreation(), kgo.DisableIdempotentWrite())
			load.Go(func() {
				for ctx.Err() == nil {
					client.ProduceSync(ctx, &kgo.Record{Topic: "plain", Value: []byte("busy")})
				}
			})
			harness.ExpectExit(t, 0, "topic plain is replaced", strings.Fields(remedy)...)
			harness.ExpectExit(t, 0, `"repeated": true`, strings.Fields(remedy)...)
			cancel()
			if out := harness.ExpectExit(t, 0, "stored", "topic", "consume", "plain", "--exit", "--bootstrap-server", n.Addr); strings.Contains(out, "early") {
				t.Error("the early record is still there")
			}
			n.wantValues("idle", "stored")
			n.wantValues("other", "early")
		})
	}
}
