package controller

import (
	"cmp"
	"maps"
	"slices"

	"github.com/sluicehq/sluice/persistence/record"
)

// Deployment is a topology as it was deployed at some time.
type Deployment struct {
	Name    string `json:"name"`
	Version int    `json:"version,omitempty"` // counts the deployments of the name, from 1
	// Text is the definition, in whatever form its node wrote it; "" undeploys.
	Text string `json:"text,omitempty"`
	At   int64  `json:"at,omitempty"` // milliseconds
	By   string `json:"by,omitempty"` // who did it
	// Back is the version that this one goes back to, 0 for none.
	Back   int     `json:"back,omitempty"`
	Agents []Agent `json:"agents,omitempty"`
	// Author is the principal who asked for it, and Rollout how it reaches edge hosts.
	Author  string `json:"author,omitempty"`
	Rollout string `json:"rollout,omitempty"`
}

// Agent is an agent of a deployment, as far as it matters where it runs.
type Agent struct {
	Name string `json:"name"`
	// Node is the one that it must run on, 0 for any; Every runs one instance on
	// each node.
	Node  int32 `json:"node,omitempty"`
	Every bool  `json:"every,omitempty"`
	// Instances is how many run where it is not Every; 0 is 1.
	Instances int32 `json:"instances,omitempty"`
	// Pinned says that it keeps records on the disk of its node (a file channel,
	// positions in files): it stays where it has run, also when that node is down,
	// until it is to be removed and nothing of the agent is left there.
	Pinned bool     `json:"pinned,omitempty"`
	Sinks  []string `json:"sinks,omitempty"`
}

// Assignment says that a node runs an instance of an agent.
type Assignment struct {
	Topology string `json:"topology"`
	Agent    string `json:"agent"`
	Instance int32  `json:"instance"` // from 0; of an agent on every node: the node
	Node     int32  `json:"node"`     // 0 takes it back
	// Epoch grows with each assignment: of two nodes that believe to run the same
	// instance, the one with the greater is right.
	Epoch record.Offset `json:"epoch,omitempty"`
	// Waits is the node that ran it before and may still do so: Node begins when
	// it is 0.
	Waits int32 `json:"waits,omitempty"`
	// Held is how many events it has yet to deliver on Node, which is to be removed;
	// 0: that was not told.
	Held int64 `json:"held,omitempty"`
}

// SinkID names a sink of an agent.
type SinkID struct {
	Agent string `json:"agent"`
	Sink  string `json:"name"`
}

// historyMax is how many deployments of a name are kept.
const historyMax = 10

// Deployment is what is deployed as name.
func (i *Image) Deployment(name string) (*Deployment, bool) {
	list := i.deployed[name]
	if len(list) == 0 || list[len(list)-1].Text == "" {
		return nil, false
	}
	return list[len(list)-1], true
}

// Deployments are all that is deployed, by name.
func (i *Image) Deployments() []*Deployment {
	var list []*Deployment
	for _, name := range slices.Sorted(maps.Keys(i.deployed)) {
		if d, ok := i.Deployment(name); ok {
			list = append(list, d)
		}
	}
	return list
}

// History are the last deployments of a name, the oldest first; one without a
// text was an undeployment. The slice is the image's own.
func (i *Image) History(name string) []*Deployment { return i.deployed[name] }

// Assignments are all instances of agents with their nodes, by topology, agent
// and instance. The slice is the image's own.
func (i *Image) Assignments() []Assignment { return i.assigned }

// AssignedTo are the instances that node runs.
func (i *Image) AssignedTo(node int32) []Assignment {
	var list []Assignment
	for _, a := range i.assigned {
		if a.Node == node {
			list = append(list, a)
		}
	}
	return list
}

// agent is the definition of which a is an instance.
func (i *Image) agent(a Assignment) Agent {
	if d, ok := i.Deployment(a.Topology); ok {
		for _, agent := range d.Agents {
			if agent.Name == a.Agent {
				return agent
			}
		}
	}
	return Agent{}
}

// Pinned are the instances that hold events on the disk of node.
func (i *Image) Pinned(node int32) []Assignment {
	return slices.DeleteFunc(i.AssignedTo(node), func(a Assignment) bool { return !i.agent(a).Pinned })
}

// SinkInstances is how many instances of a sink were asked for; 0: nobody asked.
func (i *Image) SinkInstances(agent, sink string) int32 { return i.sinks[SinkID{agent, sink}] }

func (e *edit) deployment(d *Deployment) {
	if !e.own.deployed {
		e.own.deployed, e.image.deployed = true, cloned(e.image.deployed)
	}
	list := e.image.deployed[d.Name]
	copied := *d
	if copied.Version == 0 {
		copied.Version = 1
		if len(list) > 0 {
			copied.Version = list[len(list)-1].Version + 1
		}
	}
	list = append(slices.Clip(list), &copied)
	e.image.deployed[d.Name] = list[max(0, len(list)-historyMax):]
}

func (e *edit) assigned(a Assignment) {
	list := slices.Clone(e.image.assigned)
	at, found := slices.BinarySearchFunc(list, a, func(a, b Assignment) int {
		return cmp.Or(cmp.Compare(a.Topology, b.Topology), cmp.Compare(a.Agent, b.Agent), cmp.Compare(a.Instance, b.Instance))
	})
	a.Epoch = cmp.Or(a.Epoch, e.at)
	switch {
	case a.Node == 0 && found:
		list = slices.Delete(list, at, at+1)
	case a.Node == 0:
	case found:
		list[at] = a
	default:
		list = slices.Insert(list, at, a)
	}
	e.image.assigned = list
}

func (e *edit) sink(c *sinkScaled) {
	if !e.own.sinks {
		e.own.sinks, e.image.sinks = true, cloned(e.image.sinks)
	}
	if c.Instances == 0 {
		delete(e.image.sinks, c.SinkID)
		return
	}
	e.image.sinks[c.SinkID] = c.Instances
}
