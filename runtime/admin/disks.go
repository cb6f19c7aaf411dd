package admin

import (
	"context"

	"github.com/sluicehq/sluice/runtime/internal/tier/tierapi"
)

// The values of Disk.State.
const (
	DiskOK       = "ok"
	DiskFull     = "full"
	DiskSlow     = "slow"
	DiskOffline  = "offline"
	DiskReadOnly = "read-only"
)

// Disk is one directory of a node.
type Disk struct {
	Node   string `json:"node"`
	Dir    string `json:"dir"`
	Main   bool   `json:"main"`
	State  string `json:"state"`
	Reason string `json:"reason,omitempty"`

	SizeBytes int64 `json:"sizeBytes"` // of the volume; 0 if unknown
	FreeBytes int64 `json:"freeBytes"`
	UsedBytes int64 `json:"usedBytes"` // by replicas
	Replicas  int   `json:"replicas"`

	Cordoned bool `json:"cordoned"`
	Draining bool `json:"draining"`
	// DrainBlocked says why the drain cannot finish now.
	DrainBlocked string `json:"drainBlocked,omitempty"`
}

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

// Disks lists the disks of all nodes.
func (c *Client) Disks(ctx context.Context) (DiskList, error) {
	return get[DiskList](ctx, c, "/api/v1/disks")
}

// LocalDisks lists the disks of the node alone.
func (c *Client) LocalDisks(ctx context.Context) (DiskList, error) {
	return get[DiskList](ctx, c, "/api/v1/disks?local=true")
}

// DrainDisk starts or ends a drain. The disk is empty when its Disk.Replicas is 0.
func (c *Client) DrainDisk(ctx context.Context, q DrainDisk) error {
	return c.command(ctx, "/api/v1/disk/drain", q)
}

// RemoveDisk has the node forget an empty data disk.
func (c *Client) RemoveDisk(ctx context.Context, q RemoveDisk) error {
	return c.command(ctx, "/api/v1/disk/remove", q)
}

// ReplaceDisk has the node take a new disk, from its next start on, at the path of an offline one.
func (c *Client) ReplaceDisk(ctx context.Context, q ReplaceDisk) error {
	return c.command(ctx, "/api/v1/disk/replace", q)
}

type (
	// TierStatus is the state of a node's tiered storage.
	TierStatus = tierapi.TierStatus
	// TierRestore asks for a restore from the tier.
	TierRestore = tierapi.TierRestore
	// TierRestored answers TierRestore.
	TierRestored = tierapi.TierRestored
	// TierTakeOver asks a restored cluster to own what it has inherited.
	TierTakeOver = tierapi.TierTakeOver
	// TierTakenOver answers TierTakeOver.
	TierTakenOver = tierapi.TierTakenOver
)

// Tier returns the state of the node's tiered storage.
func (c *Client) Tier(ctx context.Context) (TierStatus, error) {
	return get[TierStatus](ctx, c, "/api/v1/tier")
}

// RestoreFromTier restores topics into the node's cluster, for as long as that takes.
func (c *Client) RestoreFromTier(ctx context.Context, q TierRestore) (TierRestored, error) {
	return post[TierRestored](ctx, c.withTimeout(0), "/api/v1/tier/restore", q)
}

// TakeOverTier lets a restored cluster delete the files that it has inherited.
func (c *Client) TakeOverTier(ctx context.Context, q TierTakeOver) (TierTakenOver, error) {
	return post[TierTakenOver](ctx, c.withTimeout(0), "/api/v1/tier/take-over", q)
}
