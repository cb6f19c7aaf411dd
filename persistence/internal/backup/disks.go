package backup

import (
	"fmt"
	"io"
	"slices"

	"github.com/sluicehq/sluice/internal/encoding/sparse"
	"github.com/sluicehq/sluice/persistence/internal/disks"
	"github.com/sluicehq/sluice/persistence/internal/index"
)

// checkOnline refuses a backup that would lack a log.
func checkOnline(logs []*index.Log) error {
	for _, l := range logs {
		if err := l.Placement.Failure(); err != nil {
			return fmt.Errorf("the backup would lack log %s: %w; bring the disk back, or wait until the replica is refilled; if it was the only one, see sluice check", l.Name, err)
		}
	}
	return nil
}

// onDisk is Disk.Read for an op with a result. All of a snapshot's I/O on segments goes through that,
// so that a hung disk holds up neither the next backup nor the node's stop.
func onDisk[T any](d *disks.Disk, op func() (T, error)) (T, error) {
	var result, none T
	if err := d.Read(func() (err error) { result, err = op(); return err }); err != nil {
		return none, err
	}
	return result, nil
}

// diskReader reads a segment on a data disk.
type diskReader struct {
	disk    *disks.Disk
	content io.Reader
	buf     []byte // a read that hangs must not keep the caller's
}

func (r *diskReader) SkipHole() (int64, error) {
	return onDisk(r.disk, func() (int64, error) { return sparse.SkipHole(r.content) })
}

func (r *diskReader) Read(b []byte) (int, error) {
	r.buf = slices.Grow(r.buf[:0], len(b))
	buf := r.buf[:len(b)]
	var readErr error // may come with bytes
	n, err := onDisk(r.disk, func() (n int, _ error) {
		n, readErr = r.content.Read(buf)
		return n, nil
	})
	if err != nil {
		return 0, err
	}
	return copy(b, buf[:n]), readErr
}
