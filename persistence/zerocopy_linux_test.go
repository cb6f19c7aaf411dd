package persistence_test

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// zeroCopyLog returns a Raft log with batches of these sizes, and its first segment.
func zeroCopyLog(t *testing.T, dir string, sizes ...int) (*raftLog, string) {
	t.Helper()
	needsPlaintext(t)
	s := open(t, dir)
	t.Cleanup(func() { closeStore(t, s) })
	s.EnableZeroCopy()
	r := openRaft(t, s, persistence.Always)
	r.lead()
	for _, size := range sizes {
		r.put(size)
	}
	return r, segment.Path(segment.Dir(filepath.Join(dir, "segments"), 1), 1)
}

// zeroCopySocket returns a socket's descriptor, and the other end. It queues 128 KiB.
func zeroCopySocket(t *testing.T) (int, *os.File) {
	t.Helper()
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_NONBLOCK, 0)
	must(t, err)
	peer := os.NewFile(uintptr(fds[1]), "peer")
	t.Cleanup(func() { must(t, errors.Join(unix.Close(fds[0]), peer.Close())) })
	return fds[0], peer
}

func zeroCopySend(t *testing.T, b *persistence.FileBatch, socket int) {
	t.Helper()
	if n, err := b.Send(socket, 0); err != nil || n != b.Size() {
		t.Fatalf("sent %d of %d bytes: %v", n, b.Size(), err)
	}
}

func zeroCopyReceive(t *testing.T, peer *os.File, size int) []byte {
	t.Helper()
	b := make([]byte, size)
	_, err := io.ReadFull(peer, b)
	must(t, err)
	return b
}

// zeroCopyRead returns what a consumer would get of l, and how much of it by sendfile.
func zeroCopyRead(t *testing.T, l *persistence.Log, limit int) (all []byte, sent int, err error) {
	t.Helper()
	socket, peer := zeroCopySocket(t)
	var files persistence.FileBatches
	defer files.Truncate(0)
	buf, err := l.ReadZeroCopy(l.Start(), l.Next(), limit, nil, &files)
	at := 0
	for _, b := range files.From(0) {
		zeroCopySend(t, &b, socket)
		all, at = slices.Concat(all, buf[at:b.At], zeroCopyReceive(t, peer, b.Size())), b.At
	}
	return append(all, buf[at:]...), files.Bytes(), err
}

// zeroCopyEvict drops a file from the page cache, or skips the test where it stays.
func zeroCopyEvict(t *testing.T, path string) {
	t.Helper()
	var fs unix.Statfs_t
	if must(t, unix.Statfs(path, &fs)); fs.Type == unix.TMPFS_MAGIC {
		t.Skip("skipped: tmpfs evicts nothing")
	}
	f, err := os.Open(path)
	must(t, err)
	must(t, errors.Join(unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close()))
}

// zeroCopyFlip flips a bit so that the file's time changes also where its clock is coarse.
func zeroCopyFlip(t *testing.T, path string, at int) {
	t.Helper()
	var before, after unix.Stat_t
	must(t, unix.Stat(path, &before))
	for flipAt(t, path, at); ; flipAt(t, path, at) {
		if must(t, unix.Stat(path, &after)); after.Ctim != before.Ctim {
			return
		}
		flipAt(t, path, at)
	}
}

func TestZeroCopyReadsGiveWhatCopyingReadsGive(t *testing.T) {
	r, _ := zeroCopyLog(t, t.TempDir(), 100, 40<<10, 20<<10, 100, 17<<10, 200, 50<<10)
	compare := func(limit, wantSent int) {
		t.Helper()
		want, err := r.l.ReadBatches(0, r.l.Next(), limit, nil)
		must(t, err)
		if got, sent, err := zeroCopyRead(t, r.l, limit); err != nil || !bytes.Equal(got, want) || sent != wantSent {
			t.Errorf("limit %d: %d bytes, %d by sendfile, %v; want %d and %d", limit, len(got), sent, err, len(want), wantSent)
		}
	}
	compare(1, 0)
	compare(50<<10, 40<<10)
	compare(1<<20, 110<<10) // a lone batch of 17 KiB is not worth it

	r.put(90<<10, 80<<10, 100)
	must(t, rewriteBelow(r.l, 9))
	if got, sent, err := zeroCopyRead(t, r.l, 1<<20); err != nil || sent == 0 {
		t.Errorf("of %d compacted bytes %d went by sendfile: %v", len(got), sent, err)
	} else {
		compare(1<<20, sent)
	}
}

func TestZeroCopyVerifiesWhatIsNotRecent(t *testing.T) {
	r, path := zeroCopyLog(t, t.TempDir(), 40<<10, 40<<10)
	want := func(what string, verified bool) {
		t.Helper()
		before := r.s.VerifiedBytes()
		all, sent, err := zeroCopyRead(t, r.l, 1<<20)
		if got := r.s.VerifiedBytes() - before; err != nil || sent != len(all) || verified != (got > 0) {
			t.Errorf("%s: %d of %d bytes by sendfile, %d verified, %v", what, sent, len(all), got, err)
		}
	}
	want("just written", false)
	zeroCopyEvict(t, path)
	want("evicted", true)
	want("just verified", false)
	r.put(40 << 10)
	want("after the node's own write", false)
	zeroCopyEvict(t, path)
	_, err := r.l.ReadBatches(0, 1, 1, nil)
	must(t, err)
	_, err = os.ReadFile(path) // as the kernel's readahead would
	must(t, err)
	want("read ahead by a copying read", true)
}

func TestZeroCopyNamesEveryFlippedBit(t *testing.T) {
	const size = 40 << 10
	for _, c := range []struct {
		name  string
		after func(t *testing.T, r *raftLog, path string)
	}{
		{"just written", func(*testing.T, *raftLog, string) {}},
		{"before the node's own write", func(_ *testing.T, r *raftLog, _ string) { r.put(size) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r, path := zeroCopyLog(t, t.TempDir(), size, size, size)
			raw, err := os.ReadFile(path)
			must(t, err)
			// The first flip meets a store that trusts all it wrote.
			for i, at := range []int{size / 2, 0, 7, 8, 17, 4096, size - 1} {
				hit := (i + 1) % 3
				at += bytes.Index(raw, batch(hit, size)[8:100]) - 8
				zeroCopyFlip(t, path, at)
				c.after(t, r, path)
				got, _, err := zeroCopyRead(t, r.l, 1<<20)
				var d *persistence.ErrDamaged
				if !errors.As(err, &d) || d.Doubts[0].First != record.Offset(hit) || len(got) != hit*size {
					t.Fatalf("flip in batch %d at %d: got %d bytes and %v", hit, at, len(got), err)
				}
				zeroCopyFlip(t, path, at)
			}
			must(t, os.Truncate(path, size))
			if got, _, err := zeroCopyRead(t, r.l, 1<<20); !errors.As(err, new(*persistence.ErrDamaged)) || len(got) > 0 {
				t.Errorf("truncated file: got %d bytes and %v", len(got), err)
			}
		})
	}
}

func TestZeroCopyPagesInASocketAreNotPunched(t *testing.T) {
	const size = 40 << 10
	r, path := zeroCopyLog(t, t.TempDir(), size, size, size)
	zeroCopyEvict(t, path)
	socket, peer := zeroCopySocket(t)
	var files persistence.FileBatches
	_, err := r.l.ReadZeroCopy(0, 2, 1<<20, nil, &files)
	must(t, err)
	punched := func() bool {
		reclaimAll(t, r.s)
		raw, err := os.ReadFile(path)
		must(t, err)
		return !bytes.Contains(raw, batch(1, size)[8:])
	}
	for _, b := range files.From(0) {
		zeroCopySend(t, &b, socket)
	}
	mark := persistence.Mark{EntryID: persistence.EntryID{Index: 3, Term: 1}, Next: 2}
	submit(t, r.s, &persistence.Write{Trims: []persistence.Trim{{Log: r.l, To: 2}}, Sets: []persistence.KV{mark.Set(r.l)}})
	if punched() {
		t.Error("punched while a send was in progress")
	}
	files.Truncate(0)
	if punched() {
		t.Error("punched while the pages were queued")
	}
	for n := range 2 {
		if !bytes.Equal(zeroCopyReceive(t, peer, size)[8:], batch(n, size)[8:]) {
			t.Errorf("batch %d changed in the socket", n)
		}
	}
	if !punched() {
		t.Error("not punched after the client has read everything")
	}
}

func TestZeroCopySendsOutliveTheirFile(t *testing.T) {
	const size = 40 << 10
	for name, remove := range map[string]func(*raftLog) error{
		"deletion":   func(r *raftLog) error { return r.s.DeleteLog("r") },
		"compaction": func(r *raftLog) error { return rewriteBelow(r.l, 2) },
		"truncation": func(r *raftLog) error { return r.cut(2, 0, size, size) },
	} {
		t.Run(name, func(t *testing.T) {
			r, _ := zeroCopyLog(t, t.TempDir(), size, size, 100)
			socket, peer := zeroCopySocket(t)
			var files persistence.FileBatches
			defer files.Truncate(0)
			_, err := r.l.ReadZeroCopy(0, 2, 1<<20, nil, &files)
			must(t, err)
			zeroCopySend(t, &files.From(0)[0], socket)
			must(t, remove(r))
			reclaimAll(t, r.s)
			zeroCopySend(t, &files.From(0)[1], socket)
			for n := range 2 {
				if !bytes.Equal(zeroCopyReceive(t, peer, size)[8:], batch(n, size)[8:]) {
					t.Errorf("batch %d arrived changed", n)
				}
			}
		})
	}
}

func TestScrubLeavesThePageCacheAlone(t *testing.T) {
	r, path := zeroCopyLog(t, t.TempDir(), 300<<10, 300<<10)
	zeroCopyEvict(t, path)
	if next, n, err := r.l.Scrub(0, 2, 1<<20); next != 2 || n != 600<<10 || err != nil {
		t.Fatalf("scrubbed %d bytes to offset %d: %v", n, next, err)
	}
	f, err := os.Open(path)
	must(t, err)
	defer func() { must(t, f.Close()) }()
	var st unix.Cachestat_t
	if err := unix.Cachestat(uint(f.Fd()), &unix.CachestatRange{}, &st, 0); err != nil {
		t.Skipf("skipped: cachestat: %v", err)
	}
	if st.Cache > 2 {
		t.Errorf("%d pages are cached", st.Cache)
	}
}
