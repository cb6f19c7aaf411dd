package deploy_test

import (
	"errors"
	"testing"

	"github.com/sluicehq/sluice/runtime/deploy"
)

func TestEditingDeploysOnlyOverTheRevisionItBeganWith(t *testing.T) {
	d := deploy.NewDeployments(healthy(), load, "", quiet)
	first, second, late := definition("shop", "agent a"), definition("shop", "agent b"), definition("shop", "agent c")
	for i, step := range []struct {
		def  deploy.Definition
		over string
		want error
	}{
		{first, second.Digest(), deploy.ErrConflict}, // nothing is deployed
		{first, deploy.NoRevision, nil},
		{late, deploy.NoRevision, deploy.ErrConflict},
		{second, first.Digest(), nil},
		{late, first.Digest(), deploy.ErrConflict},
	} {
		if _, _, err := d.Apply(t.Context(), step.def, deploy.Options{IfRevision: step.over}); !errors.Is(err, step.want) {
			t.Errorf("step %d: %v, want %v", i, err, step.want)
		}
	}
	if def, _, err := d.Definition("shop", 0); err != nil || def.Digest() != second.Digest() {
		t.Errorf("deployed: %v, %v", def, err)
	}
	if got := d.List()[0]; got.ReloadError != "" || got.Origin != deploy.OriginAPI {
		t.Errorf("listed as %+v", got)
	}
}
