package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
)

// Text returns a stored version of a definition; 0 is the deployed one.
func (d deployments) Text(name string, version int) (text string, is int) {
	history := d.control().Image().History(name)
	for i, v := range history {
		if v.Text != "" && (v.Version == version || version == 0 && i == len(history)-1) {
			return v.Text, v.Version
		}
	}
	return "", 0
}

// CommitOver is Commit on the condition that version base is deployed, or none for 0.
func (d deployments) CommitOver(ctx context.Context, t *topologies.Topology, text string, base int) (int, error) {
	version, err := d.commit(ctx, t, text, cmp.Or(base, controller.NotDeployed))
	if refusal, ok := errors.AsType[*controller.Refusal](err); ok && errors.Is(refusal, kerr.InvalidUpdateVersion) {
		err = fmt.Errorf("%w: %s", deploy.ErrConflict, refusal.Why)
	}
	return version, err
}
