package brokertest

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/persistence"
)

// DataDisk is a node's second directory. It gets the segments of all partitions while it works.
type DataDisk struct {
	Dir string
	// Broken fails every write. Slow delays those that measure the disk.
	Broken, Slow atomic.Bool
}

// StartClusterWithDisks is StartCluster for nodes that each have a DataDisk.
func StartClusterWithDisks(t testing.TB, nodes int) *Cluster {
	t.Helper()
	return startCluster(t, true, make([]string, nodes))
}

// Disk returns the DataDisk of a node.
func (c *Cluster) Disk(n int32) *DataDisk { return c.Nodes[n].disk }

// Before implements persistence.Faults.
func (d *DataDisk) Before(op, path string) error {
	switch {
	case !strings.HasPrefix(path, d.Dir):
	case d.Broken.Load():
		return syscall.EIO
	case d.Slow.Load() && op == persistence.OpProbe:
		<-time.After(2 * time.Second)
	}
	return nil
}

// open opens a store with d, which may be nil.
func (d *DataDisk) open(main string, o persistence.Options) (*persistence.Store, error) {
	if d == nil {
		return persistence.Open(main, o)
	}
	o.Disks, o.Faults, o.MainDiskLogs = []string{d.Dir}, d, broker.MainDiskLogs()
	return persistence.Open(main, o)
}

// configs cordon the main disk, unless d is nil.
func (d *DataDisk) configs(main string) map[string]string {
	if d == nil {
		return nil
	}
	return map[string]string{"log.dirs": main + "," + d.Dir, "cordoned.log.dirs": main}
}
