package kafka

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
)

// The kinds of updates of a feature, from version 1 on.
const (
	upgrade         = 1
	safeDowngrade   = 2
	unsafeDowngrade = 3
)

// UpdateFeatures (57), versions 0 to 2: finalizes features at other levels, all
// of them or none. Up to version 1 each feature has a result; from 2 on there is
// one for all. A level that is not served is refused, and so is going down
// without saying so.
func (h *clusterHandler) updateFeatures(r *request) {
	req := r.body.(*kmsg.UpdateFeaturesRequest)
	ctx, cancel := changing(r.whileConnected(), req.TimeoutMillis)
	defer cancel()
	levels := make([]controller.FeatureLevel, len(req.FeatureUpdates))
	var bad error
	for i := range req.FeatureUpdates {
		q := &req.FeatureUpdates[i]
		levels[i] = controller.FeatureLevel{Name: q.Feature, Level: q.MaxVersionLevel, Down: q.AllowDowngrade}
		if q.Feature == metadataVersion && q.MaxVersionLevel != metadataLevel {
			bad = &controller.Refusal{Code: kerr.InvalidUpdateVersion, Why: fmt.Sprintf("feature %s has only level %d, not %d", metadataVersion, metadataLevel, q.MaxVersionLevel)}
		}
		if r.version == 0 {
			continue
		}
		levels[i].Down = q.UpgradeType == safeDowngrade || q.UpgradeType == unsafeDowngrade
		if q.UpgradeType < upgrade || q.UpgradeType > unsafeDowngrade {
			bad = &controller.Refusal{Code: kerr.InvalidUpdateVersion, Why: "unknown upgrade type: use 1 (upgrade), 2 (safe downgrade) or 3 (unsafe downgrade)"}
		}
	}
	resp := kmsg.NewPtrUpdateFeaturesResponse()
	err := bad
	if bad == nil {
		stored := slices.DeleteFunc(slices.Clone(levels), func(f controller.FeatureLevel) bool { return f.Name == metadataVersion })
		err = controller.FirstError(h.catalog.Controller().UpdateFeatures(ctx, stored, req.ValidateOnly))
	}
	resp.ErrorCode, resp.ErrorMessage = codeOf(err), explain(err)
	if err == nil {
		for i := range levels {
			to := kmsg.NewUpdateFeaturesResponseResult()
			to.Feature = levels[i].Name
			resp.Results = append(resp.Results, to)
		}
	}
	r.answer(resp)
}
