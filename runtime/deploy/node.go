// Package deploy is the deployment reconciler: it makes a node run the topologies that
// its files and its cluster define, and follows their changes.
package deploy

import (
	"context"
	"errors"

	"github.com/sluicehq/sluice/topologies"
)

// Node runs topologies. runtime/node implements it.
type Node interface {
	// Deploy makes t the running topology of its name: all of it or nothing,
	// touching only what differs.
	Deploy(ctx context.Context, t *topologies.Topology) (topologies.Plan, error)
	// Plan says what Deploy would do, or why it would not.
	Plan(t *topologies.Topology) (topologies.Plan, error)
	// Undeploy stops and forgets the topology called name.
	Undeploy(ctx context.Context, name string) error
	// Registry stores what is deployed over the API; nil on a node without a broker.
	Registry() Registry
}

// FullRegistry is a Registry with all the optional methods that Deployments use.
type FullRegistry interface {
	Registry
	versionedRegistry
	supervisor
	identifier
	undoer
}

// Errors that callers tell apart.
var (
	ErrNotFound = errors.New("not found")
	// ErrBadConfig is a definition that cannot run; nothing was changed.
	ErrBadConfig = errors.New("bad configuration")
	ErrDraining  = errors.New("the node is stopping")
)
