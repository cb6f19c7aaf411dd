package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/persistence"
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

// DiskList has the disks of each node, its main disk first.
type DiskList struct {
	Disks []Disk `json:"disks"`
	// Unanswered has the reason for each node whose disks are missing.
	Unanswered map[string]string `json:"unanswered,omitempty"`
}

// DrainDisk asks a node to empty a data disk, or with Undo to use it again.
type DrainDisk struct {
	Dir  string `json:"dir"`
	Undo bool   `json:"undo,omitempty"`
}

// RemoveDisk asks a node to forget an empty data disk.
type RemoveDisk struct {
	Dir string `json:"dir"`
}

// ReplaceDisk asks a node to take a new disk, from its next start on, at the path of an offline one.
type ReplaceDisk struct {
	Dir string `json:"dir"`
}

// diskAPI has the handlers for disks.
type diskAPI struct{ node Parts }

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
		conclude(w, DiskList{Disks: a.local()}, nil)
		return
	}
	list := DiskList{Disks: []Disk{}, Unanswered: map[string]string{}}
	request := peerhttp.Request{Caller: peerhttp.AsNode, Path: localDisksPath}
	for _, reply := range peerhttp.AskAll[DiskList](r.Context(), a.node.Peers, disksTimeout, request) {
		disks, err := reply.Value.Disks, reply.Err
		if refusal, ok := errors.AsType[*peerhttp.StatusError](err); ok && refusal.Status == http.StatusNotFound {
			disks, err = a.ofOlderRelease(r.Context(), reply.Node)
		}
		if err != nil {
			list.Unanswered[reply.Node.Name] = err.Error()
			continue
		}
		list.Disks = append(list.Disks, disks...)
	}
	conclude(w, list, nil)
}

func (a diskAPI) local() []Disk {
	status := a.node.Reporter.BriefStatus()
	if b := a.node.Broker(); b != nil {
		return disksOf(status.Node, b.LogDirs.Describe(nil))
	}
	disk := onlyDiskOf(status)
	disk.SizeBytes = a.node.Reporter.Details().VolumeBytes
	return []Disk{disk}
}

func (a diskAPI) ofOlderRelease(ctx context.Context, node peerhttp.Member) ([]Disk, error) {
	request := peerhttp.Request{Caller: peerhttp.AsNode, Path: "/api/v1/status"}
	reply := peerhttp.AskEach[Status](ctx, a.node.Peers, []peerhttp.Member{node}, disksTimeout, request)[0]
	return []Disk{onlyDiskOf(reply.Value)}, reply.Err
}

func (a diskAPI) drain(_ context.Context, q DrainDisk) error {
	return a.change(func(dirs *broker.LogDirs) error { return dirs.Drain(q.Dir, !q.Undo) })
}

func (a diskAPI) remove(_ context.Context, q RemoveDisk) error {
	return a.change(func(dirs *broker.LogDirs) error { return dirs.Remove(q.Dir) })
}

func (a diskAPI) replace(_ context.Context, q ReplaceDisk) error {
	return a.change(func(dirs *broker.LogDirs) error { return dirs.Replace(q.Dir) })
}

func (a diskAPI) change(do func(*broker.LogDirs) error) error {
	b := a.node.Broker()
	if b == nil {
		return fmt.Errorf("%w: this node serves no topics, or is still starting", ErrNotFound)
	}
	switch err := do(b.LogDirs); {
	case errors.Is(err, persistence.ErrUnknownDisk):
		return &remoteError{fmt.Sprintf("%v; it has %s", err, strings.Join(b.LogDirs.Paths(), ", ")), ErrNotFound}
	case err != nil:
		return &remoteError{err.Error(), deploy.ErrConflict}
	}
	return nil
}

// Disks lists the disks of all nodes.
func (c *Client) Disks(ctx context.Context) (DiskList, error) {
	return get[DiskList](ctx, c, disksPath)
}

// LocalDisks lists the disks of the node alone.
func (c *Client) LocalDisks(ctx context.Context) (DiskList, error) {
	return get[DiskList](ctx, c, localDisksPath)
}

// DrainDisk starts or ends a drain. The disk is empty when its Disk.Replicas is 0.
func (c *Client) DrainDisk(ctx context.Context, q DrainDisk) error {
	return c.command(ctx, drainDiskPath, q)
}

// RemoveDisk has the node forget an empty data disk.
func (c *Client) RemoveDisk(ctx context.Context, q RemoveDisk) error {
	return c.command(ctx, removeDiskPath, q)
}

// ReplaceDisk has the node take a new disk, from its next start on, at the path of an offline one.
func (c *Client) ReplaceDisk(ctx context.Context, q ReplaceDisk) error {
	return c.command(ctx, replaceDiskPath, q)
}
