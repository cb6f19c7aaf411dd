package segment

import (
	"errors"
	"os"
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

// resident reports whether all of data[from:to] is in the page cache.
func resident(data []byte, from, to int64) bool {
	var pages [512]byte
	for rest := data[from-from%pageBytes : to]; len(rest) > 0; {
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
