package persistence_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/segment"
)

func TestTheDeadBeginningOfALiveSegmentIsPunchedOut(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	r := openRaft(t, s, persistence.Always)
	r.lead()
	r.put(framedSize, framedSize, framedSize, framedSize)
	// An entry without records that stays live lies before the first live batch.
	data := bytes.Repeat([]byte("members"), 30)
	submit(t, s, &persistence.Write{Each: true, Appends: []persistence.Append{
		{Log: r.l, Index: 6, Term: 1, Payload: data},
		{Log: r.l, Index: 7, Term: 1, Count: 1, Payload: batch(4, framedSize)},
		{Log: r.l, Index: 8, Term: 1, Count: 1, Payload: batch(5, framedSize)},
	}})
	mark := persistence.Mark{EntryID: persistence.EntryID{Index: 5, Term: 1}, Next: 4}
	submit(t, s, &persistence.Write{Trims: []persistence.Trim{{Log: r.l, To: 4}}, Sets: []persistence.KV{mark.Set(r.l)}})
	reclaimAll(t, s)

	folder := segment.Dir(filepath.Join(dir, "segments"), 1)
	var st syscall.Stat_t
	if err := syscall.Stat(segment.Path(folder, 1), &st); err != nil || st.Blocks*512 > 3*framedSize {
		t.Errorf("the segment takes %d bytes for 2 live batches of %d, %v", st.Blocks*512, framedSize, err)
	}
	if got := r.l.DiskBytes(2 * framedSize); got > 3*framedSize {
		t.Errorf("the log reports %d bytes", got)
	}
	if b, err := os.ReadFile(segment.Path(folder, 1)); err != nil || bytes.Contains(b, batch(3, framedSize)[framedSize-16:]) {
		t.Errorf("the end of the last dead batch is still in the file, %v", err)
	}
	if holes, err := segment.Salvage(folder, 1, func(*segment.Frame) error { return nil }); err != nil || len(holes) > 0 {
		t.Errorf("the hole is taken for damage: %v, %v", holes, err)
	}
	if got, err := r.l.Read(persistence.Entry{Base: 4, Last: 3, Index: 6}, nil); err != nil || !bytes.Equal(got, data) {
		t.Errorf("the entry without records reads %q, %v", got, err)
	}
	closeStore(t, s)
	s = open(t, dir)
	if got := openRaft(t, s, persistence.Always).l.DiskBytes(2 * framedSize); got > 3*framedSize {
		t.Errorf("after a restart the log reports %d bytes", got)
	}
	closeStore(t, s)

	// Without Badger, the frames behind the hole are still found.
	badger := filepath.Join(dir, "badger")
	if err := errors.Join(os.RemoveAll(badger), os.Mkdir(badger, 0o700)); err != nil {
		t.Fatal(err)
	}
	report, err := persistence.Repair(dir, true, persistence.Options{Keys: suiteKeys, Log: quiet, MinFree: 1 << 20, SkipChild: true})
	if err != nil || len(report.Logs) != 1 || report.Logs[0].Start != 4 || report.Logs[0].Bytes < 2*framedSize {
		t.Errorf("a repair finds %+v, %v; want the batches at 4 and 5", report.Logs, err)
	}
}
