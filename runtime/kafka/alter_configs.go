package kafka

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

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

// unsupportedKind and the type's number are the kind of a resource that has no configs.
const unsupportedKind = "type "

func resourceOf(kind kmsg.ConfigResourceType, name string) controller.Resource {
	known, ok := resourceKinds[kind]
	if !ok {
		known = controller.ResourceKind(unsupportedKind + strconv.Itoa(int(kind)))
	}
	return controller.Resource{Kind: known, Name: name}
}

// noConfigs says why a type of resource has no configs here.
func noConfigs(kind kmsg.ConfigResourceType) error {
	why := fmt.Sprintf("unsupported config resource type %d", kind)
	switch kind {
	case kmsg.ConfigResourceTypeBrokerLogger:
		why = "broker loggers are not supported; start the node with --log-level"
	case kmsg.ConfigResourceTypeClientMetrics:
		why = "client telemetry is not supported; the node's own metrics are at /metrics"
	}
	return &controller.Refusal{Code: kerr.InvalidRequest, Why: why}
}

// prepare makes the checks that the controller cannot, and leaves in a what is the controller's to do.
func (h *configHandler) prepare(a *controller.Alteration) (err error) {
	if kind, unsupported := strings.CutPrefix(string(a.Kind), unsupportedKind); unsupported {
		number, _ := strconv.Atoi(kind) // resourceOf wrote it
		return noConfigs(kmsg.ConfigResourceType(number))
	}
	if a.Kind == controller.TopicResource && a.Name == "" {
		return &controller.Refusal{Code: kerr.InvalidRequest, Why: "the topic name is empty"}
	}
	for _, op := range a.Ops {
		if op.Value == nil && op.Op != controller.Delete {
			return &controller.Refusal{Code: kerr.InvalidRequest, Why: fmt.Sprintf("config %s has no value", op.Name)}
		}
	}
	// Deleting what is not set succeeds, as in Kafka, also where it could never have been set.
	a.Ops = slices.DeleteFunc(a.Ops, func(op controller.ConfigOp) bool {
		c, known := controller.TableOf(a.Kind).Find(op.Name)
		return op.Op == controller.Delete && (!known || c.ReadOnly)
	})
	if a.Ops, err = h.reloadStores(*a); err != nil {
		return err
	}
	return cmp.Or(h.checkGroupBounds(*a), h.checkCordon(*a))
}

// alter changes configs, and waits until partitions go by them. It answers why
// each could not be changed.
func (h *configHandler) alter(ctx context.Context, resources []controller.Alteration, validateOnly bool) []error {
	ctx, cancel := context.WithTimeout(ctx, changeMax)
	defer cancel()
	failed := make([]error, len(resources))
	for i := range resources {
		if failed[i] = h.prepare(&resources[i]); failed[i] != nil {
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
