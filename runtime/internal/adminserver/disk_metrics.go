package adminserver

import (
	"strings"

	"github.com/sluicehq/sluice/runtime/admin"
)

var (
	diskStates   = desc("sluice_disk_state", "1 for the state that a broker's disk is in: ok, full, slow, read-only or offline.", "node", "dir", "state")
	diskSize     = desc("sluice_disk_size_bytes", "Size of the disk's volume; absent while it is offline.", "node", "dir")
	diskFree     = desc("sluice_disk_free_bytes", "Free space on the disk's volume; absent while it is offline.", "node", "dir")
	diskUsed     = desc("sluice_disk_used_bytes", "Bytes of replicas on the disk.", "node", "dir")
	diskReplicas = desc("sluice_disk_replicas", "Replicas that have segments on the disk, or write to it.", "node", "dir")
	diskCordoned = desc("sluice_disk_cordoned", "1 while cordoned.log.dirs names the disk.", "node", "dir")
	diskDraining = desc("sluice_disk_draining", "1 from sluice disk drain until the disk is removed, or the drain is undone.", "node", "dir")
)

func (m meter) disks(disks []admin.Disk) {
	for _, d := range disks {
		dir := strings.ToValidUTF8(d.Dir, "?")
		for _, state := range []string{admin.DiskOK, admin.DiskFull, admin.DiskSlow, admin.DiskOffline, admin.DiskReadOnly} {
			m.gauge(diskStates, truth(d.State == state), d.Node, dir, state)
		}
		if d.SizeBytes > 0 {
			m.gauge(diskSize, float64(d.SizeBytes), d.Node, dir)
			m.gauge(diskFree, float64(d.FreeBytes), d.Node, dir)
		}
		m.gauge(diskUsed, float64(d.UsedBytes), d.Node, dir)
		m.gauge(diskReplicas, float64(d.Replicas), d.Node, dir)
		m.gauge(diskCordoned, truth(d.Cordoned), d.Node, dir)
		m.gauge(diskDraining, truth(d.Draining), d.Node, dir)
	}
}
