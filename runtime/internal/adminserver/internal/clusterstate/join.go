package clusterstate

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// join builds one snapshot from the nodes' reports and this node's metadata.
type join struct {
	s         *Snapshot
	previous  *Snapshot // fills in what no node reports
	baseline  *Snapshot // for rates
	answers   []answer  // in the order of s.Nodes
	leaders   *broker.Leaders
	lagReader *broker.LagReader
	image     *controller.Image // nil without a broker
}

func (j *join) run(lagTimes *lagTimer) {
	j.addNodes()
	j.addAgents()
	if j.image != nil {
		j.addController()
		j.addTopics()
		j.addGroups()
		lagTimes.fill(j)
	}
	slices.SortStableFunc(j.s.Failures, func(a, b admin.Failure) int { return cmp.Compare(b.Health.Rank(), a.Health.Rank()) })
}

func (j *join) addNodes() {
	for _, a := range j.answers {
		var n admin.NodeState
		if a.report != nil {
			n = a.report.Node
		}
		n.ID, n.Name, n.Number, n.Up, n.Reporting = nodeID(a.Name), a.Name, a.ID, a.Up, a.report != nil
		n.Condition, n.State = admin.Condition{Health: admin.HealthOK}, controller.Alive.String()
		if a.Self {
			j.s.Node = a.Name
		}
		if j.image != nil {
			j.describeBroker(&n)
		}
		if a.report == nil {
			n.Condition = j.silence(a)
			j.s.Failures = append(j.s.Failures, admin.Failure{Condition: n.Condition, Subject: n.ID, Node: n.Name})
		} else {
			for _, f := range a.report.Failures {
				if f.Subject == n.ID {
					n.Worsen(f.Health, f.Reason)
				}
			}
			j.s.Failures = append(j.s.Failures, a.report.Failures...)
		}
		j.s.Nodes = append(j.s.Nodes, n)
	}
}

func (j *join) describeBroker(n *admin.NodeState) {
	b, ok := j.image.Broker(n.Number)
	if !ok {
		return
	}
	n.State, n.Rack, n.Leaving, n.ControllerOnly = j.image.ShownState(b).String(), b.Rack, b.Remove, b.ControllerOnly
	if b.Port != 0 {
		n.Kafka = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
	}
}

// silence explains a missing report.
func (j *join) silence(a answer) admin.Condition {
	if a.Up && errors.Is(a.err, peerhttp.ErrUnreachable) {
		return admin.Condition{Health: admin.HealthWarning, Reason: a.err.Error()}
	}
	if a.Up {
		return admin.Condition{Health: admin.HealthWarning, Reason: fmt.Sprintf("no figures from node %s: %v", a.Name, a.err)}
	}
	reason := fmt.Sprintf("node %s is down, or cut off from this node", a.Name)
	if j.image != nil {
		var agents []string
		for _, assigned := range j.image.AssignedTo(a.ID) {
			agents = append(agents, assigned.Agent)
		}
		if agents != nil {
			reason += "; agents assigned to it: " + plural.Some(agents, namedMax)
		}
	}
	return admin.Condition{Health: admin.HealthError, Reason: reason}
}

func (j *join) addController() {
	j.s.Cluster = j.image.ClusterID
	if n := j.node(j.leaders.ControllerNode()); n != nil {
		n.Controller, j.s.Controller = true, n.Name
	} else {
		j.fail(admin.HealthError, "no active controller: there is no quorum, or this node cannot reach it")
	}
	for _, id := range j.image.Founders {
		if _, joined := j.image.Broker(id); !joined {
			j.fail(admin.HealthWarning, fmt.Sprintf("--bootstrap node %d has not joined yet", id))
		}
	}
}

// node returns the node with this number, or nil.
func (j *join) node(number int32) *admin.NodeState {
	for i := range j.s.Nodes {
		if j.s.Nodes[i].Number == number {
			return &j.s.Nodes[i]
		}
	}
	return nil
}

func (j *join) fail(h admin.Health, reason string) {
	j.s.Failures = append(j.s.Failures, admin.Failure{Condition: admin.Condition{Health: h, Reason: reason}, Subject: clusterID})
}

// namedMax is how many names a reason lists.
const namedMax = 5
