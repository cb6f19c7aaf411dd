package kafka

import (
	"cmp"
	"log/slog"
	"maps"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/topologies/configs"
)

// logNoEffect warns if name, which was just set for r, has no effect. Kafka's protocol
// has no place for a warning in a successful response.
func logNoEffect(log *slog.Logger, r controller.Resource, name string) {
	if remark := controller.TableOf(r.Kind).Remark(name); remark != "" {
		log.Warn(remark, "resource", r.Kind, "name", r.Name)
	}
}

// checkGroupBounds holds the new configs of a group to those that this node was started
// with, which the controller does not know.
func (h *configHandler) checkGroupBounds(a controller.Alteration) error {
	if a.Kind != controller.GroupResource {
		return nil
	}
	given, next := h.catalog.Settings().Configs, map[string]string{}
	if !a.Full {
		maps.Copy(next, h.image().Configs(a.Resource))
	}
	var err error
	for _, op := range a.Ops {
		switch {
		case op.Op == controller.Delete:
			delete(next, op.Name)
		case op.Op == controller.Set && op.Value != nil:
			next[op.Name] = *op.Value
			err = cmp.Or(err, configs.CheckGroupBounds(op.Name, *op.Value, given))
		}
	}
	if err = cmp.Or(err, configs.CheckGroupTiming(next, given)); err != nil {
		return &controller.Refusal{Code: kerr.InvalidConfig, Why: err.Error()}
	}
	return nil
}
