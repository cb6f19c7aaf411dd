package planner

import (
	"cmp"
	"slices"
)

// Disk is a volume of one node.
type Disk struct {
	Dir       string
	FreeBytes int64 // above its reserve
}

// Replica is a log on the disks of one node.
type Replica struct {
	Topic     string
	Partition int32
	Bytes     []int64 // for each disk
}

// DiskMove gathers a replica on one disk of its node.
type DiskMove struct {
	Node      int32  `json:"node" broker:"id"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Dir       string `json:"dir"`
	Bytes     int64  `json:"bytes"` // to copy
}

// PlanDisks returns moves that, in their order, fill the disks of a node evenly. It has the
// tolerance and the hysteresis of Plan.
func PlanDisks(node int32, disks []Disk, replicas []Replica, tolerance float64) (moves []DiskMove) {
	fills := newDiskFills(disks, replicas)
	gap := fills.toleratedGap(tolerance)
	worthMoving := func(r Replica) bool { return fills.bestDisk(r, gap) >= 0 }
	if len(disks) < 2 || fills.widestGap() <= gap || !slices.ContainsFunc(replicas, worthMoving) {
		return nil
	}
	largestFirst := slices.SortedStableFunc(slices.Values(replicas), func(a, b Replica) int { return cmp.Compare(sum(b.Bytes), sum(a.Bytes)) })
	for _, r := range largestFirst {
		to := fills.bestDisk(r, gap/2)
		if to < 0 {
			continue
		}
		fills = fills.after(r, to)
		moves = append(moves, DiskMove{node, r.Topic, r.Partition, disks[to].Dir, sum(r.Bytes) - r.Bytes[to]})
	}
	return moves
}

func sum(list []int64) (total int64) {
	for _, n := range list {
		total += n
	}
	return total
}

// diskFills has, for each disk, the bytes of replicas and the space that replicas can use.
type diskFills struct{ bytes, space []int64 }

func newDiskFills(disks []Disk, replicas []Replica) diskFills {
	f := diskFills{bytes: make([]int64, len(disks))}
	for i, d := range disks {
		for _, r := range replicas {
			f.bytes[i] += r.Bytes[i]
		}
		f.space = append(f.space, max(1, f.bytes[i]+d.FreeBytes))
	}
	return f
}

func (f diskFills) fill(disk int) float64 { return float64(f.bytes[disk]) / float64(f.space[disk]) }

func (f diskFills) toleratedGap(tolerance float64) float64 {
	return max(tolerance*float64(sum(f.bytes)), ignoredGap[stored]*float64(len(f.bytes))) / float64(sum(f.space))
}

func (f diskFills) widestGap() float64 {
	least, most := 1.0, 0.0
	for disk := range f.bytes {
		least, most = min(least, f.fill(disk)), max(most, f.fill(disk))
	}
	return most - least
}

func (f diskFills) imbalance() (total float64) {
	for disk, bytes := range f.bytes {
		total += float64(bytes) * f.fill(disk)
	}
	return total
}

func (f diskFills) after(r Replica, to int) diskFills {
	f.bytes = slices.Clone(f.bytes)
	for disk, bytes := range r.Bytes {
		f.bytes[disk] -= bytes
		f.bytes[to] += bytes
	}
	return f
}

// diskMoveBytesMin leaves out the replicas whose move would not show.
const diskMoveBytesMin = 256 << 10

// bestDisk is where r lowers the imbalance most for each byte copied, by over gainMin; or -1. Between
// two disks, that gain is the sum of their gaps before and after the move.
func (f diskFills) bestDisk(r Replica, gainMin float64) int {
	best := -1
	for disk := range f.bytes {
		copied, next := sum(r.Bytes)-r.Bytes[disk], f.after(r, disk)
		if copied < diskMoveBytesMin || next.fill(disk) > fillMax {
			continue
		}
		if gain := (f.imbalance() - next.imbalance()) / float64(copied); gain > gainMin {
			best, gainMin = disk, gain
		}
	}
	return best
}
