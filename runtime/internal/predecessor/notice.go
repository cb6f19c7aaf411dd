package predecessor

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

const (
	noticeFile = "stopping"
	// lockTries, a millisecond apart, outlast a start that tests the lock.
	lockTries = 100
)

// Notice tells starts that need Dir or one of its ports that this process is stopping. Its file counts
// only while it is locked, so it ends with a process that is killed. It is safe for concurrent use.
type Notice struct {
	Dir string

	mu        sync.Mutex
	file      *os.File // locked, or nil
	addrs     []string // from AddPort, until they are posted
	sockets   []io.Closer
	withdrawn bool
}

// Post announces a stop that ends by deadline, which may be zero. It does nothing after Post
// or Withdraw. If it fails, as on a full disk, a start learns of the stop from the admin API.
func (n *Notice) Post(deadline time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.file != nil || n.withdrawn {
		return
	}
	n.postPorts()
	f, err := os.OpenFile(filepath.Join(n.Dir, noticeFile), os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return
	}
	_, _ = f.WriteString(deadline.UTC().Format(time.RFC3339) + "\n") // the lock alone is enough
	for range lockTries {
		err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if !errors.Is(err, unix.EWOULDBLOCK) {
			break
		}
		time.Sleep(time.Millisecond)
	}
	if err != nil {
		_ = f.Close()
		return
	}
	n.file = f
}

// Withdraw lets a waiting start go on. It comes after the store and all ports are closed.
func (n *Notice) Withdraw() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.withdrawn = true
	for _, socket := range n.sockets {
		_ = socket.Close()
	}
	n.sockets = nil
	if n.file == nil {
		return
	}
	_ = os.Remove(n.file.Name()) // unlocked, it means nothing
	_ = n.file.Close()
	n.file = nil
}
