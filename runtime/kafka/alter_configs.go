package kafka

import (
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
)

// AlterConfigs (33), versions 0 to 2: all configs of a resource. What is not
// named goes back to its default, which surprises everybody: newer clients use
// IncrementalAlterConfigs.
func (h *configHandler) alterConfigs(r *request) {
	req := r.body.(*kmsg.AlterConfigsRequest)
	list := make([]controller.Alteration, len(req.Resources))
	for i := range req.Resources {
		q := &req.Resources[i]
		list[i] = controller.Alteration{Resource: resourceOf(q.ResourceType, q.ResourceName), Full: true}
		for _, c := range q.Configs {
			list[i].Ops = append(list[i].Ops, controller.ConfigOp{Name: c.Name, Op: controller.Set, Value: c.Value})
		}
	}
	failed := h.alter(r.whileConnected(), list, req.ValidateOnly)
	resp := kmsg.NewPtrAlterConfigsResponse()
	for i, q := range req.Resources {
		to := kmsg.NewAlterConfigsResponseResource()
		to.ResourceType, to.ResourceName = q.ResourceType, q.ResourceName
		to.ErrorCode, to.ErrorMessage = codeOf(failed[i]), explain(failed[i])
		resp.Resources = append(resp.Resources, to)
	}
	r.answer(resp)
}

// resourceOf gives a type without configs a name for the controller's refusal.
func resourceOf(kind kmsg.ConfigResourceType, name string) controller.Resource {
	known, ok := resourceKinds[kind]
	if !ok {
		known = controller.ResourceKind(fmt.Sprintf("type %d", kind))
	}
	return controller.Resource{Kind: known, Name: name}
}

// alter changes configs, and waits until partitions go by them. It answers why
// each could not be changed.
func (h *configHandler) alter(ctx context.Context, resources []controller.Alteration, validateOnly bool) []error {
	ctx, cancel := context.WithTimeout(ctx, changeMax)
	defer cancel()
	failed := make([]error, len(resources))
	for i := range resources {
		if resources[i].Ops, failed[i] = h.reloadStores(resources[i]); failed[i] == nil {
			failed[i] = cmp.Or(h.checkGroupBounds(resources[i]), h.checkCordon(resources[i]))
		}
		if failed[i] != nil {
			resources[i].Full, resources[i].Ops = false, nil
		}
	}
	results, err := h.catalog.Controller().AlterConfigs(ctx, resources, validateOnly)
	for i, a := range resources {
		failed[i] = cmp.Or(failed[i], resultOf(results, err, i))
		for _, op := range a.Ops {
			if failed[i] == nil && !validateOnly && op.Op != controller.Delete {
				logNoEffect(h.log, a.Resource, op.Name)
				h.ceilings.warn(h.log, a.Resource, op.Name, op.Value)
			}
		}
	}
	if !validateOnly && h.progress.AwaitTopics(ctx) != nil {
		for i := range failed {
			if failed[i] == nil {
				failed[i] = kerr.RequestTimedOut
			}
		}
	}
	return failed
}
