package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/topologies/configs"
)

// logNoEffect warns if name, which was just set for r, has no effect. Kafka's protocol
// has no place for a warning in a successful response.
func (s *Server) logNoEffect(r controller.Resource, name string) {
	if remark := controller.TableOf(r.Kind).Remark(name); remark != "" {
		s.log.Warn(remark, "resource", r.Kind, "name", r.Name)
	}
}

// checkGroupBounds holds the new configs of a group to the bounds that this node was
// started with.
func (s *Server) checkGroupBounds(a controller.Alteration) error {
	for _, op := range a.Ops {
		if a.Kind != controller.GroupResource || op.Op != controller.Set || op.Value == nil {
			continue
		}
		if err := configs.CheckGroupBounds(op.Name, *op.Value, s.broker.Settings().Configs); err != nil {
			return &controller.Refusal{Code: kerr.InvalidConfig, Why: err.Error()}
		}
	}
	return nil
}
