package channel

import (
	"crypto/rand"
	"strconv"
)

// newOrigin names the sequence in which a channel's positions count: see Lease.Origin.
// A log's positions last as long as its store, and those in memory as long as the Spec.
func newOrigin(spec *Spec) string {
	if spec.Log == nil || spec.Store == nil {
		return "memory/" + rand.Text()
	}
	agent, name := spec.stateNames()
	return "store/" + spec.Store.ID() + "/" + strconv.Quote(agent) + "/" + strconv.Quote(name)
}
