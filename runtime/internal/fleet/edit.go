package fleet

import (
	"context"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/runtime/admin"
)

// edit is one atomic change of hosts and their tokens. It fails if one of them has changed since image.
type edit struct {
	registry *Registry
	image    *controller.Image
	hosts    []controller.ObjectChange
	tokens   map[string]*storedToken // copies, by id
}

func (r *Registry) newEdit(image *controller.Image) *edit {
	return &edit{registry: r, image: image, tokens: map[string]*storedToken{}}
}

// setHost deletes the host for nil.
func (e *edit) setHost(old row[storedHost], h *storedHost) {
	e.hosts = append(e.hosts, e.registry.hosts.replace(old, h))
}

// token returns a shallow copy to change, or nil if there is no such token.
func (e *edit) token(id string) *storedToken {
	if stored := e.registry.tokens.get(e.image, id).value; stored != nil && e.tokens[id] == nil {
		e.tokens[id] = new(*stored)
	}
	return e.tokens[id]
}

// keepCounts notes the last counts of a host that is removed or replaced.
func (e *edit) keepCounts(h *storedHost, last admin.FleetHost) {
	if t := e.token(h.Token); t != nil {
		t.RemovedCounts = t.RemovedCounts.with(h.Digest, last, time.Now())
	}
}

// returnCounts undoes keepCounts for a host that joins again, and has had one of these secrets.
func (e *edit) returnCounts(digests ...string) {
	for _, t := range e.registry.tokens.all(e.image) {
		if counts, found := t.value.RemovedCounts.without(digests); found {
			e.token(t.name).RemovedCounts = counts
		}
	}
}

func (e *edit) commit(ctx context.Context) error {
	changes := e.hosts
	for id, t := range e.tokens {
		changes = append(changes, e.registry.tokens.replace(e.registry.tokens.get(e.image, id), t))
	}
	return e.registry.alter(ctx, changes...)
}

// afterConflict repeats a change that conflicted with a concurrent one.
var afterConflict = backoff.Policy{Min: 10 * time.Millisecond, Max: time.Second}.Forever().On(controller.ErrObjectChanged)
