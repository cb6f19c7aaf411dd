//go:build long

package kafkalogs

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/persistence/record"
)

// broker writes a log directory with the replica t-0 of so many records, and more files.
func broker(t *testing.T, id, epoch, records int, more ...string) string {
	var log []byte
	for offset := range records {
		var b record.Builder
		b.Add(nil, []byte("value"))
		batch := b.Batch()
		record.SetBaseOffset(batch, record.Offset(offset))
		log = append(log, batch...)
	}
	dir, files := t.TempDir(), append([]string{
		"meta.properties", fmt.Sprintf("\ufeffbroker.id=%d\r\n", id), ".kafka_cleanshutdown", "",
		"t-0/00000000000000000000.log", string(log), "t-0/leader-epoch-checkpoint", fmt.Sprintf("0\n1\n%d 0\n", epoch),
	}, more...)
	for i := 0; i < len(files); i += 2 {
		path := filepath.Join(dir, files[i])
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(files[i+1]), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func all(string) bool { return true }

func TestTheLastLeaderWinsOverALongerReplica(t *testing.T) {
	leader := broker(t, 3, 5, 3, "log-start-offset-checkpoint", "0\n1\nt 0 2\n", "t-1.0a-delete/x", "", "t-0/00000000000000000009.log.deleted", "junk")
	c, err := Open([]string{broker(t, 1, 4, 9), broker(t, 2, 5, 2), leader}, all)
	if err != nil {
		t.Fatal(err)
	}
	if p := c.Partitions[0]; len(c.Partitions) != 1 || p.dir.broker != 3 || p.Start != 2 || p.end() != 3 {
		t.Errorf("got %d partitions, from broker %d with offsets %d to %d; want broker 3's, 2 to 3", len(c.Partitions), p.dir.broker, p.Start, p.end())
	}
}

func TestIncompleteDirectoriesAreRefused(t *testing.T) {
	for want, files := range map[string][]string{
		"within a compaction":      {"t-0/00000000000000000000.log.swap", ""},
		"partition t-1 is missing": {"t-2/00000000000000000000.log", ""},
		"ends within a batch":      {"t-0/00000000000000000002.log", "torn"},
		"had fsynced it up to 5":   {"recovery-point-offset-checkpoint", "0\n1\nt 0 5\n"},
		"no meta.properties":       {"meta.properties", ""},
	} {
		c, err := Open([]string{broker(t, 1, 0, 2, files...)}, all)
		if err == nil {
			err = c.Read(c.Partitions[0], func([]byte, int64) error { return nil })
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with %s: got %v, want %q", files[0], err, want)
		}
	}
}

func FuzzMetadataRecord(f *testing.F) {
	for kind := range byte(removeUserRecord + 1) {
		f.Add(append([]byte{1, kind, 0}, strings.Repeat("\x02", 80)...))
	}
	f.Fuzz(func(_ *testing.T, value []byte) {
		if m := newMetadata(); m.apply(value) {
			m.Items()
		}
	})
}
