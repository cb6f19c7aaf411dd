package deploy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/topologies"
)

// ErrConflict is a deployment that was based on a definition which has changed since.
var ErrConflict = errors.New("the topology has been changed by someone else")

// NoRevision is the revision of a topology that is not deployed.
const NoRevision = "none"

// Where a deployed definition came from, and so how it is changed.
const (
	OriginAPI    = "api"
	OriginFiles  = "files"
	OriginRemote = "remote" // ZooKeeper or a web server
)

// versionedRegistry is what editing needs of a Registry.
type versionedRegistry interface {
	// Text is what was committed as a version; 0 is the deployed one. Without one, is is 0.
	Text(name string, version int) (text string, is int)
	// CommitOver is Commit, unless the deployed version is not base, which is 0 for none.
	// Then the error wraps ErrConflict.
	CommitOver(ctx context.Context, t *topologies.Topology, text string, base int) (version int, err error)
}

// Definition returns a version of a topology's definition, with its secrets. Version 0 asks for
// the deployed one, which has no number unless the cluster stores it.
func (d *Deployments) Definition(name string, version int) (def Definition, is int, err error) {
	if versions, ok := d.registry.(versionedRegistry); ok {
		if text, is := versions.Text(name, version); is > 0 {
			var s stored
			err := json.Unmarshal([]byte(text), &s)
			return s.Definition, is, err
		}
	}
	if version != 0 {
		return def, 0, fmt.Errorf("version %d of topology %q: %w", version, name, ErrNotFound)
	}
	if r, ok := d.get(name); ok && !r.shared {
		return r.def, 0, nil
	}
	return def, 0, fmt.Errorf("topology %q: %w", name, ErrNotFound)
}

// deployOver deploys def from the API, if the condition o.IfRevision holds.
func (d *Deployments) deployOver(ctx context.Context, def Definition, o Options) (topologies.Plan, []topologies.Fault, error) {
	revision := o.IfRevision
	if def.Name == "" {
		return topologies.Plan{}, nil, &ConfigError{Why: "a conditional deployment needs the topology's name"}
	}
	if d.registry == nil {
		d.changing.Lock()
		defer d.changing.Unlock()
	}
	current, base, err := d.Definition(def.Name, 0)
	switch {
	case errors.Is(err, ErrNotFound) && revision != NoRevision:
		return topologies.Plan{}, nil, fmt.Errorf("%w: %s was undeployed", ErrConflict, def.Name)
	case errors.Is(err, ErrNotFound):
	case err != nil:
		return topologies.Plan{}, nil, err
	case current.Digest() != revision:
		return topologies.Plan{}, nil, fmt.Errorf("%w: compare your edit with the deployed %s", ErrConflict, def.Name)
	}
	switch versions, ok := d.registry.(versionedRegistry); {
	case ok: // the controller compares again, as this node's metadata may be behind
		return d.commit(ctx, def, func(ctx context.Context, t *topologies.Topology, text string) (int, error) {
			return versions.CommitOver(ctx, t, text, base)
		}, o)
	case d.registry != nil:
		return d.commit(ctx, def, d.registry.Commit, o)
	}
	return d.deploy(ctx, def, FromAPI, o)
}

func originOf(def Definition, how How) string {
	switch {
	case def.Remote != nil:
		return OriginRemote
	case how == FromFiles:
		return OriginFiles
	}
	return OriginAPI
}
