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

// ballast is the part of the reserve that is held in a file, where other
// programs cannot take it. It is deleted when the volume has nothing else left.
type ballast struct {
	size     int64 // 0: there is none
	failedAt time.Time
}

const (
	BallastName  = "ballast.reserve"
	ballastBytes = layout.MemtableBytes + 2*CriticalBudget
	// ballastBelow is the free space below which a ballast is worth its size.
	ballastBelow = 2 << 30
	ballastRetry = time.Minute
)

func findBallast(dir string) ballast {
	st, err := os.Stat(filepath.Join(dir, BallastName))
	if err != nil {
		return ballast{}
	}
	return ballast{size: st.Size()}
}

// keepBallast writes the ballast once the volume runs low, unless half of the
// reserve is gone. A reserve that was configured too small to hold one gets none.
func (g *Gate) keepBallast() {
	b := &g.ballast
	low := g.free < ballastBelow && g.free-g.handed > g.min/2+ballastBytes
	if b.size >= ballastBytes || !low || g.min < 4*ballastBytes || time.Since(b.failedAt) < ballastRetry {
		return
	}
	if err := writeBallast(filepath.Join(g.Dir, BallastName)); err != nil {
		g.Log.Warn("cannot write the ballast file", "err", err)
		b.size, b.failedAt = 0, time.Now()
		return
	}
	g.free -= ballastBytes - b.size
	b.size = ballastBytes
}

// writeBallast writes random bytes: zeros take no space on a compressing file system.
func writeBallast(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = io.CopyN(f, rand.NewChaCha8([32]byte{}), ballastBytes)
	if err = errors.Join(err, f.Close()); err != nil {
		_ = os.Remove(path)
	}
	return err
}

// releaseBallast deletes the ballast, if there is one, and measures the volume again.
func (g *Gate) releaseBallast() error {
	if g.ballast.size == 0 {
		return nil
	}
	if err := os.Remove(filepath.Join(g.Dir, BallastName)); err != nil && !os.IsNotExist(err) {
		return fmt.Errorf("release the ballast file: %w", err)
	}
	g.Log.Warn("disk reserve is used up: deleted the ballast file to keep deletions working", "dir", g.Dir, "free", g.free, "released", g.ballast.size)
	g.ballast.size = 0
	return g.read()
}
