package backup

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/internal/encoding/sparse"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/persistence/encryption"
)

// nodeFiles are the files and folders of a data directory that lie beside the store.
var nodeFiles = []string{"node", "deployed", "dead-letters", "agents"}

// Write writes a backup of the open store in dir to w. h.Store is filled in. A failure is
// also recorded in the stream, so that the reader can tell the user why.
func Write(w io.Writer, store *persistence.Store, dir string, h Header) error {
	out, err := newWriter(w, store.Cipher() != nil)
	if err != nil {
		return err
	}
	c := &copier{out: out, cipher: store.Cipher(), buf: make([]byte, chunkBytes)}
	if err := c.node(store, dir, h); err != nil {
		_ = out.json(kindFailed, failureOf(err)) // w may be what failed
		return err
	}
	return out.record(kindEnd, nil)
}

func failureOf(err error) failure {
	if errors.Is(err, persistence.ErrClosed) {
		return failure{Message: "the node is stopping"}
	}
	if _, damaged := errors.AsType[*persistence.ErrDamaged](err); damaged {
		return failure{Message: err.Error() + "; stop the node and run sluice check", Disk: true}
	}
	disk := errors.Is(err, persistence.ErrNoSpace) || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EIO) || errors.Is(err, persistence.ErrOffline)
	return failure{Message: err.Error(), Disk: disk}
}

// busyWait is how long a backup waits for another. One whose client has just gone away
// notices that only at its next write.
const busyWait = 5 * time.Second

func takeSnapshot(store *persistence.Store) (*persistence.Snapshot, error) {
	for deadline := time.Now().Add(busyWait); ; time.Sleep(50 * time.Millisecond) {
		snapshot, err := store.Snapshot()
		if !errors.Is(err, persistence.ErrSnapshotOpen) || time.Now().After(deadline) {
			return snapshot, err
		}
	}
}

// copier turns the contents of a data directory into records.
type copier struct {
	out    *writer
	cipher *encryption.Cipher // of the store, or nil
	buf    []byte
}

func (c *copier) node(store *persistence.Store, dir string, h Header) error {
	unpin, err := deadletter.Pin(dir)
	if err != nil {
		return err
	}
	defer unpin()
	before, _ := broker.TakeInventory(store) // see inventory
	snapshot, err := takeSnapshot(store)
	if err != nil {
		return err
	}
	defer snapshot.Close()
	h.Store = snapshot.Info
	sealing := c.cipher
	if sealing != nil { // after the snapshot, so that it has the key of every segment
		sealing = sealing.Frozen()
	}
	if err := c.out.header(h, sealing); err != nil {
		return err
	}
	if err := c.inventory(store, before); err != nil {
		return err
	}
	// Dead letters are synced before their events count as done, so files that are read
	// after the snapshot lack nothing that it relies on.
	for _, name := range nodeFiles {
		permanent := func(file string) bool {
			return name != deadletter.Dir || !strings.HasSuffix(file, deadletter.TempSuffix)
		}
		if err := c.tree(dir, name, permanent); err != nil {
			return err
		}
	}
	unpin()
	var keys []byte
	staged := stagedFiles{}
	err = snapshot.Keys(func(page []persistence.KV) error {
		staged.note(page)
		keys = appendKeys(keys[:0], page)
		return c.out.record(kindKeys, keys)
	})
	if err == nil {
		err = c.staging(dir, staged)
	}
	if err != nil {
		return err
	}
	return snapshot.Segments(c.file)
}

// tree copies the wanted regular files at or below dir/top. Only top may be a symbolic link.
func (c *copier) tree(dir, top string, wanted func(file string) bool) error {
	return fs.WalkDir(os.DirFS(dir), top, func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() && wanted(d.Name()) {
			err = c.plaintextFile(dir, name)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil // never made, or a temporary file that was renamed meanwhile
		}
		return err
	})
}

func (c *copier) file(name string, content io.Reader) error {
	if err := c.out.record(kindFile, []byte(name)); err != nil {
		return err
	}
	return sparse.Each(content, c.buf, func(hole int64, data []byte) error {
		if err := c.out.hole(hole); err != nil || len(data) == 0 {
			return err
		}
		return c.out.record(kindData, data)
	})
}
