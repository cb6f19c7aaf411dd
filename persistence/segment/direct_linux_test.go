package segment_test

import (
	"bytes"
	"math/bits"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/segment"
)

// appendDirect appends frames with so many bytes of noise.
func appendDirect(t *testing.T, l *segment.Log, sizes ...int) (frames []segment.Frame) {
	t.Helper()
	for _, size := range sizes {
		f := frame(int(l.End().Index)+len(frames), size)
		rand.NewChaCha8([32]byte{byte(f.Base)}).Read(f.Payload)
		frames = append(frames, f)
	}
	if err := l.AppendDirect(frames); err != nil {
		t.Fatal(err)
	}
	return frames
}

func expectPayloads(t *testing.T, l *segment.Log, frames []segment.Frame) {
	t.Helper()
	var places []segment.Place
	var want []byte
	for _, f := range frames {
		places, want = append(places, f.At), append(want, f.Payload...)
	}
	if got, bad, err := l.ReadAll(places, nil); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("read %d of %d bytes, or others than were written; frame %d: %v", len(got), len(want), bad, err)
	}
}

// aligned returns a log whose next large write is a direct one.
func aligned(t *testing.T) (*segment.Log, string) {
	t.Helper()
	l, dir := newLog(t, 128<<20)
	for range 3 {
		appendDirect(t, l, 50_000)
	}
	var file unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, l.Path(1), 0, unix.STATX_DIOALIGN, &file)
	huge, _ := os.ReadFile("/sys/kernel/mm/transparent_hugepage/enabled")
	switch {
	case err != nil || file.Dio_offset_align == 0:
		t.Skip("the file system does not say that it takes direct writes")
	case len(huge) == 0 || bytes.Contains(huge, []byte("[never]")) || os.Getpagesize() != 4<<10 || bits.UintSize < 64:
		t.Skip("direct writes need 64 bits, pages of 4 KiB and transparent huge pages")
	}
	return l, dir
}

func TestDirectWritesOfAnySizeAreReadAndScannedBetweenOthers(t *testing.T) {
	tier.Medium(t)
	const segmentBytes = 6 << 20
	l, dir := newLog(t, segmentBytes)
	const head = 80 + 12 + len("meta")
	groups := [][]int{
		{40_000}, {40_000}, {40_000, 0}, {100}, {70_000, 1, 70_000},
		{64<<10 - head}, {64<<10 - head - 79}, {64<<10 - head - 80}, {64<<10 - head - 81}, // padding just fits, or just not
		{1<<20 - head - 80}, {1 << 20}, {2_500_000, 9}, // a stage, and more
	}
	var all []segment.Frame
	for range 3 {
		for _, sizes := range groups {
			frames := appendDirect(t, l, sizes...)
			if end := frames[len(frames)-1].End; end != l.End() || end.Offset > segmentBytes {
				t.Fatalf("frames of %v end at %+v, the log at %+v", sizes, end, l.End())
			}
			expectPayloads(t, l, frames) // the page cache has the end of the file before the next write
			all = append(all, frames...)
		}
	}
	expectPayloads(t, l, all)
	at, kinds := segment.Position{}, map[segment.Kind]int{}
	for _, info := range l.Segments() {
		at.Segment, at.Offset = info.ID, 0
		end, why, err := segment.ScanFile(dir, at, func(f *segment.Frame) error { kinds[f.Kind]++; return nil })
		if why != nil || err != nil {
			t.Fatalf("segment %d: %v %v", info.ID, why, err)
		}
		at = end
	}
	if kinds[segment.Batch] != len(all) || kinds[segment.Padding] == 0 {
		t.Errorf("frames by kind: %v, want %d batches and some padding", kinds, len(all))
	}
}

func TestADirectWriteLeavesNothingInThePageCache(t *testing.T) {
	l, _ := aligned(t)
	before := cachedPages(t, l.Path(1))
	for _, size := range []int{3_000_000, 100, 50_000} {
		appendDirect(t, l, size)
	}
	if after := cachedPages(t, l.Path(1)); after > before {
		t.Errorf("%d pages are cached, and were %d", after, before)
	}
}

func cachedPages(t *testing.T, path string) int {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	mapped, err := unix.Mmap(int(f.Fd()), 0, 4<<20, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Munmap(mapped)
	pages := make([]byte, len(mapped)/os.Getpagesize())
	if _, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&mapped[0])), uintptr(len(mapped)), uintptr(unsafe.Pointer(&pages[0]))); errno != 0 {
		t.Fatal(errno)
	}
	return bytes.Count(pages, []byte{1})
}

func TestALogThatIsReadStaysInThePageCacheForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := newLog(t, 1<<20)
		frames := appendDirect(t, l, 100)
		if !l.PrefersDirect() {
			t.Error("it is cached before anybody has read")
		}
		expectPayloads(t, l, frames)
		time.Sleep(9 * time.Minute)
		if l.PrefersDirect() {
			t.Error("it is not cached nine minutes after a read")
		}
		time.Sleep(time.Minute)
		if !l.PrefersDirect() {
			t.Error("it is still cached ten minutes after a read")
		}
	})
}

// A file that is still open keeps its space.
func TestARemovedLogKeepsNoFileOpenForDirectWrites(t *testing.T) {
	l, dir := aligned(t)
	if err := l.Remove(); err != nil {
		t.Fatal(err)
	}
	descriptors, _ := filepath.Glob("/proc/self/fd/*")
	for _, fd := range descriptors {
		if path, _ := os.Readlink(fd); strings.HasPrefix(path, dir) {
			t.Errorf("%s is open", path)
		}
	}
}

func TestAFileSystemWithoutDirectWritesGetsOrdinaryOnes(t *testing.T) {
	l, dir := newLog(t, 1<<20)
	root := filepath.Dir(dir)
	if err := unix.Mount("none", root, "ramfs", 0, ""); err != nil {
		t.Skipf("only root mounts a ramfs: %v", err)
	}
	defer unix.Unmount(root, unix.MNT_DETACH)
	var all []segment.Frame
	for range 4 {
		all = append(all, appendDirect(t, l, 50_000)...)
	}
	if l.PrefersDirect() {
		t.Error("the refusal was not noted")
	}
	expectPayloads(t, l, all)
}
