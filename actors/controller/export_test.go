package controller

import (
	"context"

	"github.com/sluicehq/sluice/internal/release"
)

// SnapshotParts is what a snapshot of the image would be.
func (i *Image) SnapshotParts() ([][]byte, error) { return i.snapshot(0) }

// RegisterAs registers b as a node of another release would.
func (r Ref) RegisterAs(ctx context.Context, b Broker, n release.Number) error {
	return r.one(ctx, RegisterBroker{b, n})
}
