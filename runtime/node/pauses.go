package node

import (
	"context"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
)

// savePausesMax is how long a pause or a resume waits for the controller.
const savePausesMax = 5 * time.Second

// sharedPauses keeps the pauses of a topology's movable agents in the metadata: any
// restart of their node moves them to another.
type sharedPauses struct {
	cluster  *membership
	topology string
}

// instances are those that this node runs of a movable agent.
func (s sharedPauses) instances(agent string) []controller.Assignment {
	b := s.cluster.Broker()
	if b == nil || s.cluster.meeting == nil {
		return nil
	}
	image := b.Catalog.Controller().Image()
	if d, ok := image.Deployment(s.topology); !ok || stays(d.Agents, agent) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(image.Assignments()), func(a controller.Assignment) bool {
		return a.Agent != agent || a.Node != b.Catalog.Node() && a.Waits != b.Catalog.Node()
	})
}

func (s sharedPauses) Load(agent string) []byte {
	for _, a := range s.instances(agent) {
		if value := s.cluster.Broker().Catalog.Controller().Image().Pauses(a); value != "" {
			return []byte(value)
		}
	}
	return nil
}

func (s sharedPauses) Save(agent string, value []byte) error {
	instances := s.instances(agent)
	if len(instances) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), savePausesMax)
	defer cancel()
	// The agent cannot stop meanwhile, and has to when the lease ends.
	ctx, stop := while(ctx, s.cluster.env.Log, s.cluster.leased)
	defer stop()
	for _, a := range instances {
		if err := s.cluster.Broker().Catalog.Controller().SetPauses(ctx, a, string(value)); err != nil {
			return err
		}
	}
	return nil
}
