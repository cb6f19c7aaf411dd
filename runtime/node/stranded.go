package node

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// stranded returns admin.Status.Stranded.
func (h *agentHost) stranded(running []agent.Status) (found []string) {
	b, image := h.cluster.Broker(), h.cluster.metadata()
	if b == nil || image == nil {
		return nil
	}
	pinned := image.Pinned(b.Catalog.Node())
	// A removal waits for these, even before they have started.
	awaited := func(name string) bool {
		return slices.ContainsFunc(pinned, func(a controller.Assignment) bool { return a.Agent == name })
	}
	for _, a := range running {
		for _, c := range a.Channels {
			if c.State == agent.Stopped && c.Durable && c.Size > 0 && !awaited(a.Name) {
				found = append(found, eventsIn(c.Size, a.Name, c.Name))
			}
		}
	}
	for _, s := range stagedByStopped(h.env.Config.Dir, running, h.identities) {
		if !awaited(s.agent) {
			found = append(found, fmt.Sprintf("%s that %s/%s has staged for S3", plural.Count(s.files, "file"), s.agent, s.sink))
		}
	}
	found = append(found, h.inIdleChannels(awaited)...)
	slices.Sort(found)
	return found
}

func eventsIn(events int64, agentName, channelName string) string {
	return fmt.Sprintf("%s in %s/%s", plural.Count(int(events), "event"), agentName, channelName)
}

func (h *agentHost) inIdleChannels(skip func(agentName string) bool) (found []string) {
	h.idle.mu.Lock()
	defer h.idle.mu.Unlock()
	running, stopping := h.running()
	for _, log := range h.env.store.Logs() {
		names, isChannel := strings.CutPrefix(log, "channel/")
		owner, state, _ := strings.Cut(names, "/")
		if !isChannel || owner == h.idle.starting || slices.ContainsFunc(running, func(a *agent.Agent) bool { return a.StateName() == owner }) {
			continue
		}
		agentName, channelName := h.identities.NameOf(owner, kinds.Channel, state)
		if skip(agentName) {
			continue
		}
		if events, err := h.idle.count(log, &channel.Spec{Agent: owner, Name: state, Store: h.env.store}, stopping); err != nil {
			found = append(found, fmt.Sprintf("any events in %s/%s (%v)", agentName, channelName, err))
		} else if events > 0 {
			found = append(found, eventsIn(events, agentName, channelName))
		}
	}
	return found
}

// idleChannels counts the events in the file channels of agents that do not run.
type idleChannels struct {
	mu sync.Mutex // taken before agentHost.mu
	// starting is the state name of an agent that owns its logs already: a count would change their flush policy.
	starting string
	events   map[string]int64 // by log; valid until an agent starts
}

func (c *idleChannels) setStarting(stateName string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.starting, c.events = stateName, nil
}

// count needs mu.
func (c *idleChannels) count(log string, spec *channel.Spec, stopping bool) (events int64, err error) {
	if counted, ok := c.events[log]; ok {
		return counted, nil
	}
	if stopping { // the store may be closed
		return 0, admin.ErrDraining
	}
	spec.Log, err = spec.Store.OpenLog(log, persistence.LogOptions{Flush: persistence.Always, State: channel.StateKeys(spec.Agent, spec.Name)})
	if err == nil {
		events, err = spec.Left()
	}
	if err != nil {
		return 0, err
	}
	if c.events == nil {
		c.events = map[string]int64{}
	}
	c.events[log] = events
	return events, nil
}
