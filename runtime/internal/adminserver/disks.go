package adminserver

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

const (
	disksPath       = "/api/v1/disks"
	localDisksPath  = disksPath + "?local=true"
	drainDiskPath   = "/api/v1/disk/drain"
	removeDiskPath  = "/api/v1/disk/remove"
	replaceDiskPath = "/api/v1/disk/replace"
	// disksTimeout is how long a list waits for another node.
	disksTimeout = 5 * time.Second
)

// diskAPI has the handlers for disks.
type diskAPI struct{ o *Options }

func (a diskAPI) routes() []route {
	return []route{
		{"GET " + disksPath, httpauth.Reader, toDescribeDisks, a.list},
		{"POST " + drainDiskPath, httpauth.Admin, toAlterDisks, command(a.drain)},
		{"POST " + removeDiskPath, httpauth.Admin, toAlterDisks, command(a.remove)},
		{"POST " + replaceDiskPath, httpauth.Admin, toAlterDisks, command(a.replace)},
	}
}

func (a diskAPI) list(w http.ResponseWriter, r *http.Request) {
	if r.URL.Query().Get("local") == "true" {
		conclude(w, admin.DiskList{Disks: a.local()}, nil)
		return
	}
	list := admin.DiskList{Disks: []admin.Disk{}, Unanswered: map[string]string{}}
	request := peerhttp.Request{Caller: peerhttp.AsNode, Path: localDisksPath}
	for _, reply := range peerhttp.AskAll[admin.DiskList](r.Context(), a.o.Peers, disksTimeout, request) {
		if reply.Err != nil {
			list.Unanswered[reply.Node.Name] = reply.Err.Error()
			continue
		}
		list.Disks = append(list.Disks, reply.Value.Disks...)
	}
	conclude(w, list, nil)
}

func (a diskAPI) local() []admin.Disk {
	status := a.o.Reporter.BriefStatus()
	if b := a.o.Broker(); b != nil {
		return disksOf(status.Node, b.LogDirs.Describe(nil))
	}
	disk := onlyDiskOf(status)
	disk.SizeBytes = a.o.Reporter.Details().VolumeBytes
	return []admin.Disk{disk}
}

func (a diskAPI) drain(_ context.Context, q admin.DrainDisk) error {
	return a.change(func(dirs *broker.LogDirs) error { return dirs.Drain(q.Dir, !q.Undo) })
}

func (a diskAPI) remove(_ context.Context, q admin.RemoveDisk) error {
	return a.change(func(dirs *broker.LogDirs) error { return dirs.Remove(q.Dir) })
}

func (a diskAPI) replace(_ context.Context, q admin.ReplaceDisk) error {
	return a.change(func(dirs *broker.LogDirs) error { return dirs.Replace(q.Dir) })
}

func (a diskAPI) change(do func(*broker.LogDirs) error) error {
	b := a.o.Broker()
	if b == nil {
		return fmt.Errorf("%w: this node serves no topics, or is still starting", admin.ErrNotFound)
	}
	switch err := do(b.LogDirs); {
	case errors.Is(err, persistence.ErrUnknownDisk):
		return admin.NewError(fmt.Sprintf("%v; it has %s", err, strings.Join(b.LogDirs.Paths(), ", ")), admin.ErrNotFound)
	case err != nil:
		return admin.NewError(err.Error(), deploy.ErrConflict)
	}
	return nil
}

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
