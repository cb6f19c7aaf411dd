package broker

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/actors/txn"
	"github.com/sluicehq/sluice/persistence"
)

const (
	diskPollEvery = 250 * time.Millisecond
	// diskReportTTL is how long a report counts, in case the last one is lost.
	diskReportTTL = 5 * time.Second
)

// errDiskFull refuses to make a node with a full disk the leader.
var errDiskFull = errors.New("its disk is full")

// DiskMonitor watches this node's disk, and knows which other nodes are full.
// mu guards reports; peers is replaced under it, and read without it.
type DiskMonitor struct {
	loop    *loop
	env     *nodeEnv
	catalog *Catalog
	leaders *Leaders
	// These two take leadership off a full disk.
	reassignWake       bell
	transferController func() bool

	refills  refillRoom
	data     atomic.Pointer[[]persistence.DiskInfo] // see dataDisks
	selfFull atomic.Bool
	peers    atomic.Pointer[[]uint64] // the keys of reports, for the produce path

	mu      sync.Mutex
	reports map[int32]receivedReport // of full nodes only
}

type receivedReport struct {
	disk persistence.DiskStatus
	at   time.Time
}

// monitor is an incarnation of broker/disk-monitor.
func (d *DiskMonitor) monitor(in *supervise.Run) {
	var transferred time.Time
	d.loop.every(in.Ctx, diskPollEvery, func() {
		d.expire()
		d.pollDataDisks()
		if d.poll() {
			d.reassignWake.ring() // it transfers the partitions
			if time.Since(transferred) > transferPause && d.transferController() {
				transferred = time.Now()
			}
		}
	})
}

// poll measures the disk and tells the other nodes.
func (d *DiskMonitor) poll() (full bool) {
	disk, err := d.env.Store.Disk()
	if err != nil {
		return false // health reports it
	}
	if was := d.selfFull.Swap(disk.Full); was || disk.Full {
		for _, node := range d.leaders.peers() {
			d.env.tellPeer(node, DiskReport{d.env.Node(), disk})
		}
	}
	return disk.Full
}

func (d *DiskMonitor) pollDataDisks() {
	disks := d.env.Store.Disks()
	d.data.Store(new(disks[1:]))
	d.refills.measured(capacityOf(disks).room, refilledBytes)
}

// dataDisks is their state at the last poll. It does not wait for the main disk.
func (d *DiskMonitor) dataDisks() []persistence.DiskInfo {
	if disks := d.data.Load(); disks != nil {
		return *disks
	}
	return nil
}

// usage is what the controller needs to know before it moves replicas.
func (d *DiskMonitor) usage() (controller.DiskUsage, error) {
	u := controller.DiskUsage{Replicas: map[controller.TopicID]map[int32]controller.ReplicaSize{}}
	d.catalog.Partitions(func(r partition.Ref) {
		if u.Replicas[r.TopicID()] == nil {
			u.Replicas[r.TopicID()] = map[int32]controller.ReplicaSize{}
		}
		u.Replicas[r.TopicID()][r.ID().Index] = controller.ReplicaSize{Bytes: refilledBytes(r), Filling: r.Status().Unclean}
	})
	disk, err := d.env.Store.Disk() // last: what arrives meanwhile then counts twice, and not never
	u.FreeBytes = disk.Free - disk.ResumeAt
	if !disk.Full { // else the node refuses records, whatever its other disks have
		u.FreeBytes += dataCapacity(d.env.Store).room
	}
	return u, err
}

func (d *DiskMonitor) hear(m DiskReport) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if m.Disk.Full {
		d.reports[m.Node] = receivedReport{m.Disk, time.Now()}
	} else {
		delete(d.reports, m.Node)
	}
	d.publish()
}

func (d *DiskMonitor) expire() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.reports) > 0 {
		maps.DeleteFunc(d.reports, func(_ int32, r receivedReport) bool { return time.Since(r.at) > diskReportTTL })
		d.publish()
	}
}

// publish is called with d.mu held.
func (d *DiskMonitor) publish() {
	nodes := numbers[uint64](slices.Collect(maps.Keys(d.reports)))
	d.peers.Store(&nodes)
}

// Full implements partition.Disks.
func (d *DiskMonitor) Full() []uint64 { return *d.peers.Load() }

// Reachable implements partition.Disks.
func (d *DiskMonitor) Reachable(node uint64) bool { return d.leaders.reachable(int32(node)) }

// isFull says whether node, which may be this one, refuses records.
func (d *DiskMonitor) isFull(node int32) bool {
	if node == d.env.Node() {
		return d.selfFull.Load()
	}
	return slices.Contains(d.Full(), uint64(node))
}

// FullDisk is the disk of a node of the cluster, if it is known to be full.
func (d *DiskMonitor) FullDisk(node int32) (disk persistence.DiskStatus, full bool) {
	if node == d.env.Node() {
		disk, err := d.env.Store.Disk()
		return disk, err == nil && disk.Full
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	r, full := d.reports[node]
	return r.disk, full
}

// priorityOf says how much of the disk reserve the records of a topic may use.
func priorityOf(topic string) persistence.Priority {
	if topic == groupTopic || topic == txn.Topic {
		return persistence.PriorityProgress
	}
	return persistence.PriorityRecords
}
