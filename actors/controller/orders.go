package controller

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Drains and pauses outlive the process that they were given to. They are stored as configs
// of kinds of their own.
const (
	drainResource ResourceKind = "drain" // by node
	pauseResource ResourceKind = "pause" // by instance of an agent
	pausedKey                  = "components"
)

func pausesOf(a Assignment) Resource {
	return Resource{pauseResource, fmt.Sprintf("%s/%s/%d", a.Topology, a.Agent, a.Instance)}
}

// Pauses is what SetPauses has last stored for an instance, or "".
func (i *Image) Pauses(a Assignment) string { return i.configs[pausesOf(a)][pausedKey] }

// SetPauses stores which components of an instance are paused, until it is undeployed.
func (r Ref) SetPauses(ctx context.Context, a Assignment, pauses string) error {
	set := Alteration{Resource: pausesOf(a), Ops: []ConfigOp{{Name: pausedKey, Value: &pauses}}}
	return r.one(ctx, AlterConfigs{Resources: []Alteration{set}})
}

func (m *machine) setPauses(q Alteration) error {
	if len(q.Ops) != 1 || q.Ops[0].Value == nil {
		return refuse(kerr.InvalidConfig, "the pauses of %s must be one value", q.Name)
	}
	for _, a := range m.now().assigned {
		if pausesOf(a) == q.Resource {
			m.stage(change{Configs: &configsSet{q.Resource, map[string]string{pausedKey: *q.Ops[0].Value}}})
			return nil
		}
	}
	return refuse(kerr.ResourceNotFound, "instance %s is not deployed", q.Name)
}

func (m *machine) forgetPauses(a Assignment) {
	if m.now().Pauses(a) != "" {
		m.stage(change{Configs: &configsSet{Resource: pausesOf(a)}})
	}
}
