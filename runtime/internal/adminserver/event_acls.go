package adminserver

import (
	"net/http"

	"github.com/sluicehq/sluice/actors/tap"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/agenttopics"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// These functions name the topics whose records a tap or a dead letter would show. For a
// request that its handler is going to refuse they name none.

// runningAgent finds an agent of this node.
func (s *Server) runningAgent(name string) (a agenttopics.Agent, runs bool) {
	if s.o.Agent == nil {
		return a, false
	}
	running, runs := s.o.Agent(name)
	if !runs {
		return a, false
	}
	a.Agent, a.OwnCluster = running.Components.Definition(), s.o.Reporter.Details().OwnCluster
	for _, t := range s.image().Topics() {
		a.Topics = append(a.Topics, t.Name)
	}
	return a, true
}

func (s *Server) topicsOfNewTap(q *tap.Request) []string { return s.topicsOfComponent(q.Component) }

// topicsOfOpenTap is asked at each poll, so that a change of ACLs applies to open taps too.
func (s *Server) topicsOfOpenTap(r *http.Request) []string {
	if path, open := s.o.Taps.Tapped(r.URL.Query().Get("id")); open {
		return s.topicsOfComponent(path)
	}
	return nil
}

func (s *Server) topicsOfComponent(name string) []string {
	found, err := tap.Find(s.o.Taps.Components(), name)
	if err != nil {
		return nil
	}
	if a, runs := s.runningAgent(found[0].Agent); runs {
		return a.From(found[0].Category, found[0].Name)
	}
	return nil
}

// topicsOfLetters cannot tell where the letters of an agent that has left the node came from.
func (s *Server) topicsOfLetters(queue string) []string {
	agent, category, component, exists := s.ownerOfQueue(queue)
	if a, runs := s.runningAgent(agent); runs {
		return a.From(category, component)
	}
	return nameIf(exists, every)
}

func (s *Server) topicsOfEdit(q *admin.DeadLetterEdit) []string {
	agent, category, component, exists := s.ownerOfQueue(q.Queue)
	if a, runs := s.runningAgent(agent); runs {
		return a.To(category, component, q.SetHeaders)
	}
	return nameIf(exists, every)
}

func (s *Server) ownerOfQueue(queue string) (agent string, category kinds.Category, component string, exists bool) {
	service := s.o.DeadLetters
	if service == nil {
		return "", "", "", false
	}
	name, exists := service.Lookup(queue)
	if name.Source {
		return name.Agent, kinds.Source, name.Component, exists
	}
	return name.Agent, kinds.Sink, name.Component, exists
}
