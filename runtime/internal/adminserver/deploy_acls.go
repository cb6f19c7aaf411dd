package adminserver

import (
	"context"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/internal/registry/hosted"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// deployment is a deploy or a rollback that is planned and has changed nothing yet.
type deployment struct {
	ctx      context.Context
	topology *topologies.Topology
	plan     topologies.Plan
}

// planned returns the names of what the plan does one of actions to.
func (d deployment) planned(category kinds.Category, actions ...topologies.Action) (names []string) {
	for _, c := range d.plan.Changes {
		if c.Category == category && slices.Contains(actions, c.Action) {
			names = append(names, c.Name)
		}
	}
	return names
}

func (*Server) createdTopics(d deployment) []string {
	return d.planned(topologies.TopicCategory, topologies.Start)
}

func (s *Server) grownTopics(d deployment) []string {
	return slices.DeleteFunc(d.planned(topologies.TopicCategory, topologies.Adjust), func(name string) bool {
		wanted, declared := d.topology.Topic(name)
		is, exists := s.image().Topic(name)
		return !declared || exists && wanted.Count(wanted.Partitions) <= len(is.Partitions)
	})
}

func (s *Server) reconfiguredTopics(d deployment) []string {
	names := editedTopics(d.plan)
	for _, subject := range s.changedSubjects(d) {
		wanted, declared := d.topology.Schema(subject)
		if !declared || wanted.Compatibility.Text == "" {
			continue
		}
		if level, err := s.o.Schemas.Registry.Client(hosted.Node).Level(d.ctx, subject); err != nil || !strings.EqualFold(level, wanted.Compatibility.Text) {
			names = append(names, hosted.ResourceOf(subject).Name)
		}
	}
	return names
}

func (s *Server) topicsOfChangedSchemas(d deployment) (names []string) {
	for _, subject := range s.changedSubjects(d) {
		names = append(names, hosted.ResourceOf(subject).Name)
	}
	return names
}

// changedSubjects is empty with an outside registry, which the cluster's ACLs do not cover.
func (s *Server) changedSubjects(d deployment) []string {
	return nameIf(!s.o.Schemas.Registry.IsOutside(), d.planned(topologies.SchemaCategory, topologies.Start, topologies.Adjust)...)
}

// editedTopics returns the topics whose configs a plan changes, and so shows.
func editedTopics(p topologies.Plan) (names []string) {
	for _, e := range p.Edits {
		if name, isTopic := strings.CutPrefix(e.Part, string(topologies.TopicCategory)+"/"); isTopic {
			names = append(names, name)
		}
	}
	return names
}

// image is the node's metadata, which is empty until its broker has started.
func (s *Server) image() *controller.Image {
	if b := s.o.Broker(); b != nil {
		return b.Catalog.Controller().Image()
	}
	return new(controller.Image)
}
