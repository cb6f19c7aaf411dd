package broker

import (
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/kafka/logdirs"
	"github.com/sluicehq/sluice/persistence"
)

// LogDir is one of the node's directories with what it holds.
type LogDir struct {
	persistence.DiskInfo
	Replicas []LogDirReplica // by topic and partition
}

// LogDirReplica is the part of a replica in one directory.
type LogDirReplica struct {
	logdirs.Share
	ID      partition.ID
	Offline bool // because of this disk or another
}

// Describe returns the directories, the main one first, with the wanted replicas; nil wants all.
// It waits for no data disk.
func (d *LogDirs) Describe(wanted func(partition.ID) bool) (dirs []LogDir) {
	byDir := map[string][]LogDirReplica{}
	for _, t := range d.catalog.image().Topics() {
		for index := range t.Partitions {
			id := partition.ID{Topic: t.Name, Index: int32(index)}
			if wanted != nil && !wanted(id) {
				continue
			}
			replica := d.locate(id)
			for dir, share := range replica.Shares() {
				byDir[dir] = append(byDir[dir], LogDirReplica{Share: share, ID: id, Offline: replica.Home == ""})
			}
		}
	}
	for _, disk := range d.env.Store.Disks() {
		dirs = append(dirs, LogDir{DiskInfo: disk, Replicas: byDir[disk.Dir]})
	}
	return dirs
}

// locate also finds the segments of a replica that does not run: they still occupy their disk.
func (d *LogDirs) locate(id partition.ID) (replica logdirs.Replica) {
	log, err := d.findLog(id)
	if err != nil {
		return replica
	}
	at := log.Location()
	replica.Segments = at.Bytes
	if log.Offline() == nil {
		replica.Home, replica.Moving = at.Dir, at.Moving
	}
	if ref, err := d.catalog.Partition(id); err == nil {
		replica.Bytes, replica.Offsets = ref.DiskBytes(), int64(ref.LogEnd()-ref.LogStart())
	}
	return replica
}
