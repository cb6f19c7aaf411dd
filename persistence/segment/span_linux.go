package segment

import (
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"runtime/debug"
	"unsafe"

	"golang.org/x/sys/unix"
)

// canZeroCopy asks for mincore, which system call filters often refuse.
func canZeroCopy() error {
	if _, _, errno := unix.RawSyscall(unix.SYS_MINCORE, 0, 0, 0); errno == unix.EPERM || errno == unix.ENOSYS || errno == unix.EACCES {
		return os.NewSyscallError("mincore", errno)
	}
	return nil
}

// sendMax keeps a call of sendfile, which cannot be preempted, well below a millisecond.
const sendMax = 1 << 20

var (
	pageBytes = int64(os.Getpagesize())
	// folioBytes is the most that the page cache keeps in one piece: a huge page.
	folioBytes = pageBytes * pageBytes / 8
)

func stampOf(f *os.File) (stamp, error) {
	var st unix.Stat_t
	err := unix.Fstat(int(f.Fd()), &st)
	return stamp{mtime: st.Mtim.Nano(), ctime: st.Ctim.Nano(), size: st.Size}, err
}

func mmap(f *os.File, at, size int64) ([]byte, error) {
	return unix.Mmap(int(f.Fd()), at, int(size), unix.PROT_READ, unix.MAP_SHARED)
}

func munmap(data []byte) { _ = unix.Munmap(data) } // fails only for what is no mapping

// aligned is data[from:to], widened to multiples of unit.
func aligned(data []byte, from, to, unit int64) []byte {
	return data[from-from%unit : min((to+unit-1)/unit*unit, int64(len(data)))]
}

// advise chooses how the kernel reads ahead. Both are hints, which it may refuse.
func (v *view) advise(huge bool) {
	advice := int32(unix.MADV_NOHUGEPAGE)
	if huge {
		advice = unix.MADV_HUGEPAGE
	}
	if v.advice.Swap(advice) != advice {
		_ = unix.Madvise(v.data, unix.MADV_SEQUENTIAL)
		_ = unix.Madvise(v.data, int(advice))
	}
}

// resident reports whether all of data[from:to] is in the page cache.
func resident(data []byte, from, to int64) bool {
	var pages [512]byte
	for rest := aligned(data, from, to, pageBytes); len(rest) > 0; {
		n := min(int64(len(rest)), int64(len(pages))*pageBytes)
		_, _, errno := unix.RawSyscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&rest[0])), uintptr(n), uintptr(unsafe.Pointer(&pages[0])))
		if errno != 0 {
			return false
		}
		for _, page := range pages[:(n+pageBytes-1)/pageBytes] {
			if page&1 == 0 {
				return false
			}
		}
		rest = rest[n:]
	}
	return true
}

// cached is resident without a mapping. It is false before Linux 6.5.
func cached(f *os.File, from, to int64) bool {
	var st unix.Cachestat_t
	err := unix.Cachestat(uint(f.Fd()), &unix.CachestatRange{Off: uint64(from), Len: uint64(to - from)}, &st, 0)
	return err == nil && int64(st.Cache) > (to-1)/pageBytes-from/pageBytes
}

// populate maps data[from:to] in a system call. A page fault that waits for the disk would
// keep its processor from other goroutines, and hold up the garbage collector.
func populate(data []byte, from, to int64, warm bool) error {
	pages := aligned(data, from, to, pageBytes)
	if warm {
		err := unix.Madvise(pages, unix.MADV_POPULATE_READ)
		if errors.Is(err, unix.EINVAL) { // before Linux 5.14
			return nil
		}
		return err
	}
	if _, errno := blocking(unix.SYS_MADVISE, uintptr(unsafe.Pointer(&pages[0])), uintptr(len(pages)), unix.MADV_POPULATE_READ, 0); errno != 0 {
		return errno
	}
	return nil
}

// verifyMapped checks the payloads at places where they lie in the page cache.
func verifyMapped(data []byte, places []Place, warm bool) (err error) {
	last := places[len(places)-1]
	from, to := places[0].Offset, last.end()
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		// Mapped pages would count as the process's memory, and could not be evicted by Punch.
		_ = unix.Madvise(aligned(data, from, to, folioBytes), unix.MADV_DONTNEED)
		if fault := recover(); fault != nil { // the file was truncated, or the disk failed
			err = fmt.Errorf("read a mapped segment: %v", fault)
		}
	}()
	if err := populate(data, from, to, warm); err != nil {
		return err
	}
	for _, p := range places {
		if crc32.Checksum(data[p.Offset:][:p.Bytes], Table) != p.CRC {
			return ErrFrame
		}
	}
	return nil
}

// sendfile does not tell Go's scheduler of the call, which waits for neither the socket nor,
// its pages being resident, the disk. The scheduler would take the processor away from each
// call and wake another thread for it.
func sendfile(socket int, f *os.File, at int64, n int) (int, error) {
	for {
		sent, _, errno := unix.RawSyscall6(unix.SYS_SENDFILE, uintptr(socket), f.Fd(), uintptr(unsafe.Pointer(&at)), uintptr(min(n, sendMax)), 0, 0)
		switch {
		case errno == 0 && sent > 0:
			return int(sent), nil
		case errno == unix.EINTR:
		case errno == 0, errno == unix.EIO, errno == unix.EINVAL, errno == unix.ENOSYS:
			return 0, ErrStale // the file's fault: a read will tell which
		default:
			return 0, errno
		}
	}
}

// evict drops the folio that holds byte at from the page cache, and reports whether it is gone.
func evict(f *os.File, at int64) bool {
	if err := unix.Fadvise(int(f.Fd()), at-at%folioBytes, folioBytes, unix.FADV_DONTNEED); err != nil {
		return false
	}
	page, err := mmap(f, at-at%pageBytes, pageBytes)
	if err != nil {
		return errors.Is(err, unix.ENODEV) // what cannot be mapped was never sent
	}
	defer munmap(page)
	return !resident(page, 0, 1)
}

// dropCached asks the kernel to forget the pages of f between from and to.
func dropCached(f *os.File, from, to int64) {
	_ = unix.Fadvise(int(f.Fd()), from, to-from, unix.FADV_DONTNEED)
}
