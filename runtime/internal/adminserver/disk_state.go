package adminserver

import (
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/runtime/admin"
)

func disksOf(node string, dirs []broker.LogDir) (disks []admin.Disk) {
	for _, dir := range dirs {
		disk := admin.Disk{
			Node: node, Dir: dir.Dir, Main: dir.Main, SizeBytes: dir.Size, FreeBytes: dir.Free,
			Replicas: max(len(dir.Replicas), dir.Logs), // the logs of a deleted topic may still be there
			Cordoned: dir.Cordoned, Draining: dir.Draining, DrainBlocked: drainObstacle(dir),
		}
		disk.State, disk.Reason = diskState(dir)
		for _, replica := range dir.Replicas {
			disk.UsedBytes += replica.Bytes
		}
		disks = append(disks, disk)
	}
	return disks
}

func diskState(dir broker.LogDir) (state, reason string) {
	switch {
	case dir.Offline != "":
		return admin.DiskOffline, dir.Offline
	case dir.ReadOnly:
		return admin.DiskReadOnly, "its records are served, and new ones go to the other disks"
	case dir.Full && dir.Main:
		return admin.DiskFull, "the node refuses records"
	case dir.Full:
		return admin.DiskFull, "new records go to the other disks"
	case dir.Slow:
		return admin.DiskSlow, fmt.Sprintf("the last fsync took %v", dir.Latency.Round(time.Millisecond))
	}
	return admin.DiskOK, ""
}

func drainObstacle(dir broker.LogDir) string {
	online := func(replica broker.LogDirReplica) bool { return !replica.Offline }
	switch {
	case !dir.Draining || dir.Logs == 0:
		return ""
	case dir.Offline != "":
		return dir.Offline
	case dir.NoDestination:
		return "the node's other disks lack room; add a disk, lower retention, or move partitions to other nodes"
	case len(dir.Replicas) > 0 && !slices.ContainsFunc(dir.Replicas, online):
		return fmt.Sprintf("only offline replicas are left, such as %s; see sluice cluster health", dir.Replicas[0].ID)
	}
	return ""
}

// onlyDiskOf describes a node without a broker.
func onlyDiskOf(s admin.Status) admin.Disk {
	disk := admin.Disk{Node: s.Node, Dir: s.Dir, Main: true, State: admin.DiskOK, FreeBytes: s.Store.FreeBytes}
	if !s.Store.Writable {
		disk.State, disk.Reason = admin.DiskFull, s.Store.Reason
	}
	return disk
}
