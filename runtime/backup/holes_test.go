package backup_test

import (
	"bytes"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/backup"
)

func TestABackupOfAChannelLacksItsDeliveredEvents(t *testing.T) {
	tier.Medium(t)
	from, to := t.TempDir(), t.TempDir()
	s, err := persistence.Open(from, quiet)
	must(t, err)
	l, err := s.OpenLog("channel/a1/c1", persistence.LogOptions{})
	must(t, err)
	for _, b := range [][]byte{bytes.Repeat([]byte("delivered"), 100_000), bytes.Clone(payload)} {
		must(t, s.Do(&persistence.Write{Appends: []persistence.Append{{Log: l, Count: 1, Payload: b}}}))
	}
	must(t, s.Do(&persistence.Write{Trims: []persistence.Trim{{Log: l, To: 1}}}))
	var b bytes.Buffer
	must(t, backup.Write(&b, s, from, backup.Header{}))
	must(t, s.Close())
	if b.Len() > 4096 || bytes.Contains(b.Bytes(), []byte("delivered")) {
		t.Errorf("the backup has %d bytes, want only the last event", b.Len())
	}
	must(t, restore(t, &b, to))
	if r, err := persistence.Check(to, quiet); err != nil || len(r.Doubts) > 0 || r.Logs[0].Bytes != int64(len(payload)) {
		t.Errorf("the restored store: %+v, %v", r, err)
	}
}
