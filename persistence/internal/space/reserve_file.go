package space

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/sluicehq/sluice/persistence/internal/layout"
)

// reserveFile is the part of the reserve that is held in a file, where other
// programs cannot take it. It is deleted when the volume has nothing else left.
type reserveFile struct {
	size     int64 // 0: there is none
	failedAt time.Time
}

const (
	ReserveFileName  = "ballast.reserve"
	reserveFileBytes = layout.MemtableBytes + 2*CriticalBudget
	// reserveFileBelow is the free space below which a reserve file is worth its size.
	reserveFileBelow = 2 << 30
	reserveFileRetry = time.Minute
)

func findReserveFile(dir string) reserveFile {
	st, err := os.Stat(filepath.Join(dir, ReserveFileName))
	if err != nil {
		return reserveFile{}
	}
	return reserveFile{size: st.Size()}
}

// keepReserveFile writes the reserve file once the volume runs low, unless half of the
// reserve is gone. A reserve that was configured too small to hold one gets none.
func (g *Gate) keepReserveFile() {
	b := &g.ballast
	low := g.free < reserveFileBelow && g.free-g.handed > g.min/2+reserveFileBytes
	if b.size >= reserveFileBytes || !low || g.min < 4*reserveFileBytes || time.Since(b.failedAt) < reserveFileRetry {
		return
	}
	if err := writeReserveFile(filepath.Join(g.Dir, ReserveFileName)); err != nil {
		g.Log.Warn("cannot write the ballast file", "err", err)
		b.size, b.failedAt = 0, time.Now()
		return
	}
	g.free -= reserveFileBytes - b.size
	b.size = reserveFileBytes
}

// writeReserveFile writes random bytes: zeros take no space on a compressing file system.
func writeReserveFile(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = io.CopyN(f, rand.NewChaCha8([32]byte{}), reserveFileBytes)
	if err = errors.Join(err, f.Close()); err != nil {
		_ = os.Remove(path)
	}
	return err
}

// releaseReserveFile deletes the reserve file, if there is one, and measures the volume again.
func (g *Gate) releaseReserveFile() error {
	if g.ballast.size == 0 {
		return nil
	}
	if err := os.Remove(filepath.Join(g.Dir, ReserveFileName)); err != nil && !os.IsNotExist(err) {
		return fmt.Errorf("release the ballast file: %w", err)
	}
	g.Log.Warn("disk reserve is used up: deleted the ballast file to keep deletions working", "dir", g.Dir, "free", g.free, "released", g.ballast.size)
	g.ballast.size = 0
	return g.read()
}
