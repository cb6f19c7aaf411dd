package site

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

const (
	// sharedBytesMax is the manual's bound on a node's shared segments.
	sharedBytesMax = 1 << 30
	// A backup may exceed its node's disk use by a quarter and backupSlackBytes: Badger stores
	// keys more compactly, and the load goes on.
	backupSlackBytes = 8 * mebibyte
)

func (n *node) sharedBytes(ctx context.Context) (float64, error) {
	ctx, cancel := context.WithTimeout(ctx, requestMax)
	defer cancel()
	metrics, err := n.api.Raw(ctx, "/metrics")
	bytes := harness.SumOfSamples(string(metrics), "sluice_store_shared_bytes{")
	if err == nil && bytes < 0 {
		err = errors.New("the metric of shared segments is missing")
	}
	return bytes, err
}

// checkSharedBound asks any node. During a fault it may get no answer.
func checkSharedBound(ctx context.Context, c *cluster) error {
	n := c.anyNode()
	if bytes, err := n.sharedBytes(ctx); err == nil && bytes > sharedBytesMax {
		return fmt.Errorf("%s has %.0f bytes, want at most %d", n.Name(), bytes, sharedBytesMax)
	}
	return nil
}

// awaitSharedEmpty is for a cluster without load.
func awaitSharedEmpty(c *cluster) {
	for _, n := range c.all() {
		c.journal.must("shared segments are emptied", eventually(c.journal.ctx, func(ctx context.Context) error {
			bytes, err := n.sharedBytes(ctx)
			if err == nil && bytes > 0 {
				return fmt.Errorf("%s has %.0f bytes", n.Name(), bytes)
			}
			return err
		}))
	}
}

// backUp replaces the backup file of each node, and holds its size against the node's disk use.
func (s *site) backUp() {
	s.note("  back up")
	s.cluster.together(func(n *node) { s.check("back up "+n.Name(), s.backUpNode(n)) })
	s.must("back up", nil)
}

func (s *site) backUpNode(n *node) error {
	if err := os.RemoveAll(n.BackupFile()); err != nil {
		return err
	}
	before := n.diskUse()
	if _, err := s.cluster.run(s.ctx, "backup", n.Data, n.BackupFile()); err != nil {
		return err
	}
	file, err := os.Stat(n.BackupFile())
	if err != nil {
		return err
	}
	used := max(before, n.diskUse())
	s.note("  %s uses %d KiB, and its backup %d KiB", n.Name(), used>>10, file.Size()>>10)
	if file.Size() > used+used/4+backupSlackBytes {
		return fmt.Errorf("the backup has %d bytes, and the disks have only %d", file.Size(), used)
	}
	return nil
}
