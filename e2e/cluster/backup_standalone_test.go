package cluster

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// inTransaction runs produce in a transaction, and commits or aborts it.
func inTransaction(t *testing.T, client *kgo.Client, end kgo.TransactionEndTry, produce func()) {
	t.Helper()
	if err := client.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	produce()
	if err := client.EndTransaction(t.Context(), end); err != nil {
		t.Fatal(err)
	}
}

const backupTopology = `a1.sources = r1
a1.channels = c1
a1.sinks = k1
a1.sources.r1.type = TAILDIR
a1.sources.r1.filegroups = f
a1.sources.r1.filegroups.f = $DIR/app.log
a1.sources.r1.positionFile = $DIR/positions.json
a1.sources.r1.writePosInterval = 1000
a1.sources.r1.channels = c1
a1.channels.c1.type = file
a1.sinks.k1.type = file_roll
a1.sinks.k1.sink.directory = $DIR/out
a1.sinks.k1.sink.rollInterval = 0
a1.sinks.k1.channel = c1
`

func TestAStandaloneNodeComesBackFromItsBackup(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := &harness.Cluster{T: t, Dir: harness.WorkDir(t), Nodes: []*harness.Member{nil}, Args: []string{"--flush", "interval:1h"}}
	m := c.Add()
	m.Listen = ""
	m.Start()
	write := func(name, text string) {
		harness.WriteFile(t, filepath.Join(c.Dir, name), text)
	}
	delivered := func(lines ...string) func() bool {
		return func() bool {
			names, _ := filepath.Glob(filepath.Join(c.Dir, "out", "*"))
			var got []string
			for _, name := range names {
				text, _ := os.ReadFile(name)
				got = append(got, strings.Fields(string(text))...)
			}
			return slices.Equal(got, lines)
		}
	}
	positioned := func(pos int) func() bool {
		return func() bool {
			text, _ := os.ReadFile(filepath.Join(c.Dir, "positions.json"))
			return bytes.Contains(text, fmt.Appendf(nil, `"pos":%d,`, pos))
		}
	}
	write("shop.conf", strings.ReplaceAll(backupTopology, "$DIR", c.Dir))
	write("app.log", "a\n")
	if err := os.Mkdir(filepath.Join(c.Dir, "out"), 0o700); err != nil {
		t.Fatal(err)
	}
	m.Do("deploy", filepath.Join(c.Dir, "shop.conf"))
	c.Create("orders", 1, 1, "retention.ms", "123456789")
	producer := c.NewClient(kgo.TransactionalID("t"))
	inTransaction(t, producer, kgo.TryCommit, func() { harness.ProduceTo(t, producer, "orders", 1, "committed") })
	inTransaction(t, producer, kgo.TryAbort, func() { harness.ProduceTo(t, producer, "orders", 1, "aborted") })
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 1, -1)
	if err := c.Admin().CommitAllOffsets(t.Context(), "billing", offsets); err != nil {
		t.Fatal(err)
	}
	harness.Until(t, "the line is delivered", delivered("a"))
	harness.Until(t, "the position file has the line", positioned(2))
	harness.ProduceTo(t, c.NewClient(), "orders", 1, "unsynced")

	m.BackUp()
	lost := harness.ProduceTo(t, c.NewClient(), "orders", 1, "lost")
	log, err := os.OpenFile(filepath.Join(c.Dir, "app.log"), os.O_APPEND|os.O_WRONLY, 0)
	if err == nil {
		_, err = log.WriteString("b\n")
		_ = log.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	harness.Until(t, "the second line is delivered", delivered("a", "b"))
	harness.Until(t, "the position file has the second line", positioned(4))
	m.LoseDisk()
	m.Restore()
	m.Start()

	fresh := harness.ProduceTo(t, c.NewClient(), "orders", 1, "new")
	if fresh.Offset <= lost.Offset || fresh.ProducerID <= lost.ProducerID || fresh.ProducerID < 1e15 {
		t.Errorf("offset %d and producer %d follow the lost offset %d and producer %d", fresh.Offset, fresh.ProducerID, lost.Offset, lost.ProducerID)
	}
	if got := c.ReadCommitted("orders", 1, "new")[0]; got != "committed unsynced new" {
		t.Errorf("the topic holds %q", got)
	}
	if got := m.Do("topic", "describe", "orders"); !strings.Contains(got, "123456789") {
		t.Errorf("the topic has lost its config:\n%s", got)
	}
	committed, err := kadm.NewClient(c.NewClient()).FetchOffsets(t.Context(), "billing")
	if o, _ := committed.Lookup("orders", 0); err != nil || o.At != 1 {
		t.Errorf("the group is at %d (%v), want 1", o.At, err)
	}
	// The old file keeps its second line, which the source reads again.
	harness.Until(t, "the restored topology repeats only what followed the backup", delivered("a", "b", "b"))
	m.Stop()
	m.Do("check", m.Data)
}

func TestADamagedCopyPointsToBackup(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := &harness.Cluster{T: t, Dir: harness.WorkDir(t), Nodes: []*harness.Member{nil}}
	m := c.Add()
	m.Listen = ""
	m.Start()
	m.Stop()
	m.BackUp()
	if err := os.Remove(filepath.Join(m.Data, "witness")); err != nil {
		t.Fatal(err)
	}
	if n := m.Begin(); n.ExitCode() != harness.ExitDisk || !strings.Contains(n.Messages(), "sluice backup") {
		t.Errorf("the start ends with %d and says\n%s", n.ExitCode(), n.Messages())
	}
	if _, says, code := harness.Call(t, "restore", m.BackupFile(), m.Data); code != 1 || !strings.Contains(says, "not empty") {
		t.Errorf("a restore over the directory ends with %d and says %s", code, says)
	}
	m.LoseDisk()
	m.Restore()
	m.Start()
	m.Stop()
	if err := os.Truncate(m.BackupFile(), 300); err != nil {
		t.Fatal(err)
	}
	if _, says, code := harness.Call(t, "restore", m.BackupFile(), "--dry-run"); code != harness.ExitDisk {
		t.Errorf("a truncated backup is verified with %d: %s", code, says)
	}
}
