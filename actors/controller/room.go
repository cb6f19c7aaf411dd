package controller

import (
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/internal/kafka/brokerid"
)

// room is the disk space that nodes have for more replicas, after all that is being copied
// to them has arrived. What a move frees does not count: the old replica is deleted last.
// A node that did not report its disk, and every node of a nil room, has room for anything.
type room struct {
	image *Image
	usage map[int32]DiskUsage
	free  map[int32]int64
}

func newRoom(image *Image, usage map[int32]DiskUsage) *room {
	if len(usage) == 0 {
		return nil
	}
	r := &room{image: image, usage: usage, free: map[int32]int64{}}
	for node, u := range usage {
		r.free[node] = u.FreeBytes
	}
	for _, t := range image.sorted {
		for n := range t.Partitions {
			p := &t.Partitions[n]
			for _, node := range WantedReplicas(p) {
				u, known := usage[node]
				has, runs := u.Replicas[t.ID][p.Index]
				if known && (!runs || has.Filling || !slices.Contains(p.Replicas, node)) {
					r.free[node] -= max(0, r.size(t.ID, p)-has.Bytes)
				}
			}
		}
	}
	return r
}

// size is that of the largest replica of p.
func (r *room) size(id TopicID, p *Partition) (bytes int64) {
	if r == nil {
		return 0
	}
	for _, node := range p.Nodes() {
		bytes = max(bytes, r.usage[node].Replicas[id][p.Index].Bytes)
	}
	return bytes
}

func (r *room) freeOn(node int32) int64 {
	if r != nil {
		if free, known := r.free[node]; known {
			return free
		}
	}
	return math.MaxInt64
}

// need is what node must store to hold p. counted: that is in its free space already, or
// nothing is known of the node.
func (r *room) need(id TopicID, p *Partition, node int32) (bytes int64, counted bool) {
	if r == nil {
		return 0, true
	}
	u, known := r.usage[node]
	if !known || slices.Contains(p.Replicas, node) || slices.Contains(p.Target, node) {
		return 0, true
	}
	return max(0, r.size(id, p)-u.Replicas[id][p.Index].Bytes), false
}

func (r *room) fits(id TopicID, p *Partition, node int32) bool {
	bytes, counted := r.need(id, p, node)
	return counted || bytes <= r.free[node]
}

// reserve books the space for p on nodes n times; -1 takes that back.
func (r *room) reserve(id TopicID, p *Partition, nodes []int32, n int64) {
	for _, node := range nodes {
		if bytes, counted := r.need(id, p, node); !counted {
			r.free[node] -= n * bytes
		}
	}
}

// check says which of nodes has no room for p.
func (r *room) check(t *Topic, p *Partition, nodes []int32) error {
	for _, node := range nodes {
		if r.fits(t.ID, p, node) {
			continue
		}
		bytes, _ := r.need(t.ID, p, node)
		name := brokerid.Text(node)
		if b, _ := r.image.Broker(node); b.Name != "" {
			name = b.Name
		}
		return refuse(kerr.InvalidReplicaAssignment,
			"node %s has no room for partition %s-%d (%s): it has %s free above its disk reserve, and other moves need %s of that; free space on its volume, or use another node",
			name, t.Name, p.Index, sizeText(bytes), sizeText(max(0, r.usage[node].FreeBytes)), sizeText(r.usage[node].FreeBytes-r.free[node]))
	}
	return nil
}

func sizeText(bytes int64) string {
	if bytes < 10<<20 {
		return fmt.Sprintf("%d KiB", (bytes+1023)>>10)
	}
	return fmt.Sprintf("%d MiB", bytes>>20)
}
