package writers

import (
	"bytes"
	"encoding/binary"
	"path/filepath"
	"sync"

	"golang.org/x/sys/unix"
)

// Watch learns from inotify which files were written and not closed since. It
// needs only read permission, but knows nothing from before it began. (fsnotify does
// not report closes.)
type Watch struct {
	mu     sync.Mutex
	fd     int // -1: the kernel refused, or it is closed
	dirs   map[int32]string
	files  map[string]State // by path
	wanted func(name string) bool
	buf    []byte
	// openCookie is of the last rename of a file that was open.
	openCookie uint32
}

// NewWatch remembers closed files only if their name is wanted.
func NewWatch(wanted func(name string) bool) *Watch {
	fd, err := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC)
	if err != nil {
		fd = -1
	}
	return &Watch{fd: fd, dirs: map[int32]string{}, files: map[string]State{}, wanted: wanted, buf: make([]byte, 64<<10)}
}

// Add watches dir. If it cannot, the writers of its files stay unknown.
func (w *Watch) Add(dir string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.drain()
	if w.fd < 0 {
		return
	}
	const events = unix.IN_CREATE | unix.IN_MODIFY | unix.IN_CLOSE_WRITE | unix.IN_MOVE | unix.IN_DELETE | unix.IN_EXCL_UNLINK
	if wd, err := unix.InotifyAddWatch(w.fd, dir, events); err == nil {
		w.dirs[int32(wd)] = dir
	}
}

// Of is what is known of the writers of the file at path.
func (w *Watch) Of(path string) State {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.drain()
	return w.files[path]
}

// Close ends the watch.
func (w *Watch) Close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.drain()
	if w.fd >= 0 {
		_ = unix.Close(w.fd) // nothing was written to it
		w.fd = -1
	}
}

func (w *Watch) drain() {
	for w.fd >= 0 {
		n, err := unix.Read(w.fd, w.buf)
		if err != nil || n == 0 {
			return
		}
		for b := w.buf[:n]; len(b) >= unix.SizeofInotifyEvent; {
			field := func(i int) uint32 { return binary.NativeEndian.Uint32(b[4*i:]) }
			end := unix.SizeofInotifyEvent + int(field(3))
			w.note(int32(field(0)), field(1), field(2), string(bytes.TrimRight(b[unix.SizeofInotifyEvent:end], "\x00")))
			b = b[end:]
		}
	}
}

func (w *Watch) note(wd int32, mask, cookie uint32, name string) {
	path := filepath.Join(w.dirs[wd], name)
	switch {
	case mask&unix.IN_Q_OVERFLOW != 0:
		clear(w.files)
	case mask&unix.IN_IGNORED != 0:
		delete(w.dirs, wd)
	case mask&unix.IN_ISDIR != 0:
	case mask&unix.IN_MODIFY != 0, mask&unix.IN_MOVED_TO != 0 && cookie == w.openCookie:
		w.files[path] = Open
	case mask&unix.IN_CREATE != 0:
		w.files[path] = Created
	case mask&(unix.IN_CLOSE_WRITE|unix.IN_MOVED_TO) != 0 && w.wanted(name):
		w.files[path] = None
	default:
		if mask&unix.IN_MOVED_FROM != 0 && w.files[path] == Open {
			w.openCookie = cookie
		}
		delete(w.files, path)
	}
}
