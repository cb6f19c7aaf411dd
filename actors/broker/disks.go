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

// diskMonitor watches this node's disk, and knows which other nodes are full.
type diskMonitor struct {
	*loop
	b *Broker

	selfFull atomic.Bool
	peers    atomic.Pointer[[]uint64] // the keys of reports, for the produce path

	mu      sync.Mutex
	reports map[int32]receivedReport // of full nodes only
}

type receivedReport struct {
	disk persistence.DiskStatus
	at   time.Time
}

func (d *diskMonitor) prepare(b *Broker) {
	d.b, d.reports = b, map[int32]receivedReport{}
	d.peers.Store(new([]uint64))
}

// monitor is an incarnation of broker/disk-monitor.
func (d *diskMonitor) monitor(in *incarnation) {
	var transferred time.Time
	d.every(in.ctx, diskPollEvery, func() {
		d.expire()
		if d.poll() {
			d.b.shepherd.nudge() // it transfers the partitions
			if time.Since(transferred) > transferPause && d.transferController() {
				transferred = time.Now()
			}
		}
	})
}

// poll measures the disk and tells the other nodes.
func (d *diskMonitor) poll() (full bool) {
	disk, err := d.b.env.Store.Disk()
	if err != nil {
		return false // health reports it
	}
	if was := d.selfFull.Swap(disk.Full); was || disk.Full {
		for _, node := range d.b.leaders.peers() {
			d.b.tell(node, DiskReport{d.b.Node(), disk})
		}
	}
	return disk.Full
}

// usage is what the controller needs to know before it moves replicas.
func (d *diskMonitor) usage() (controller.DiskUsage, error) {
	u := controller.DiskUsage{Replicas: map[controller.TopicID]map[int32]controller.ReplicaSize{}}
	d.b.Partitions(func(r partition.Ref) {
		if u.Replicas[r.TopicID()] == nil {
			u.Replicas[r.TopicID()] = map[int32]controller.ReplicaSize{}
		}
		u.Replicas[r.TopicID()][r.ID().Index] = controller.ReplicaSize{Bytes: r.Size(), Filling: r.Status().Unclean}
	})
	disk, err := d.b.env.Store.Disk() // last: what arrives meanwhile then counts twice, and not never
	u.FreeBytes = disk.Free - disk.ResumeAt
	return u, err
}

// transferController hands the metadata to a node with space, if there is one.
func (d *diskMonitor) transferController() bool {
	r := d.b.metadata.Load()
	return r != nil && r.Leading() && !d.isFull(int32(d.b.heir(*r))) && d.b.handOverMetadata()
}

func (d *diskMonitor) hear(m DiskReport) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if m.Disk.Full {
		d.reports[m.Node] = receivedReport{m.Disk, time.Now()}
	} else {
		delete(d.reports, m.Node)
	}
	d.publish()
}

func (d *diskMonitor) expire() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.reports) > 0 {
		maps.DeleteFunc(d.reports, func(_ int32, r receivedReport) bool { return time.Since(r.at) > diskReportTTL })
		d.publish()
	}
}

// publish is called with d.mu held.
func (d *diskMonitor) publish() {
	nodes := raftIDs(slices.Collect(maps.Keys(d.reports)))
	d.peers.Store(&nodes)
}

// Full implements partition.Disks.
func (d *diskMonitor) Full() []uint64 { return *d.peers.Load() }

// Reachable implements partition.Disks.
func (d *diskMonitor) Reachable(node uint64) bool { return d.b.leaders.reachable(int32(node)) }

// isFull says whether node, which may be this one, refuses records.
func (d *diskMonitor) isFull(node int32) bool {
	if node == d.b.Node() {
		return d.selfFull.Load()
	}
	return slices.Contains(d.Full(), uint64(node))
}

// FullDisk is the disk of a node of the cluster, if it is known to be full.
func (b *Broker) FullDisk(node int32) (disk persistence.DiskStatus, full bool) {
	if node == b.Node() {
		disk, err := b.env.Store.Disk()
		return disk, err == nil && disk.Full
	}
	b.disks.mu.Lock()
	defer b.disks.mu.Unlock()
	r, full := b.disks.reports[node]
	return r.disk, full
}

// wantedLeader is who should lead a partition that this node leads: the preferred
// replica, unless a full disk or a sick node is involved. Then it is the first healthy
// in-sync replica. Without one the leader stays, so that reads and trims go on.
func (b *Broker) wantedLeader(image *controller.Image, ref partition.Ref, p *controller.Partition) int32 {
	preferred := image.Preferred(p)
	if !b.watchdog.avoids(ref.ID(), preferred) && !b.disks.isFull(b.Node()) {
		return preferred
	}
	me, _ := image.Broker(b.Node())
	inSync, fallback := ref.InSync(), b.Node()
	for _, node := range p.Replicas {
		if slices.Contains(p.Target, b.Node()) && !slices.Contains(p.Target, node) {
			continue // a replica that is leaving would hand leadership straight back
		}
		eligible := node == b.Node() && me.Live() || b.stays(image, node) && slices.Contains(inSync, uint64(node))
		switch {
		case eligible && !b.watchdog.avoids(ref.ID(), node):
			return node
		case eligible && !me.Live() && fallback == b.Node():
			fallback = node
		}
	}
	return fallback
}

// priorityOf says how much of the disk reserve the records of a topic may use.
func priorityOf(topic string) persistence.Priority {
	if topic == groupTopic || topic == txn.Topic {
		return persistence.PriorityProgress
	}
	return persistence.PriorityRecords
}
