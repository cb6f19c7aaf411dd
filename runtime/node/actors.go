package node

import (
	"errors"
	"fmt"
	"strings"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/topologies"
)

// actorView shows and disturbs the supervision tree for the admin API. It has no state.
type actorView struct{ env *environment }

func (v actorView) ActorTree() admin.ActorNode {
	root := admin.ActorNode{Name: v.env.Config.Name, Path: "", Kind: "node", State: agent.Running, Since: v.env.started}
	at := map[string]int{}
	live, ended := v.env.tree.Snapshot()
	for _, sum := range ended {
		root.Ended = append(root.Ended, actorNode(sum))
	}
	for _, p := range live {
		node := actorNode(p)
		if parent := parentOf(p.Path); parent != "" {
			if i, ok := at[parent]; ok {
				root.Children[i].Children = append(root.Children[i].Children, node)
				continue
			}
		}
		at[p.Path] = len(root.Children)
		root.Children = append(root.Children, node)
	}
	return root
}

// parentOf is the agent of a component ("agent/a1" of "agent/a1/sink/k1"), or the
// broker.
func parentOf(path string) string {
	if strings.HasPrefix(path, "broker/") {
		return "broker"
	}
	parts := strings.SplitN(path, "/", 3)
	if len(parts) < 3 {
		return ""
	}
	return parts[0] + "/" + parts[1]
}

func actorNode(p supervise.Part) admin.ActorNode {
	node := admin.ActorNode{
		Name: p.Path[strings.LastIndexByte(p.Path, '/')+1:], Path: p.Path, Kind: p.Kind, State: agent.State(p.State), Reason: p.Remark,
		Since: p.Since, Restarts: int64(p.Restarts), Failure: p.Reason, FailedAt: p.FailedAt, RetryAt: p.RetryAt,
		Mailbox: int(p.Mailbox), Messages: p.Messages, BusySeconds: p.Busy.Seconds(), Client: (*admin.ActorClient)(p.Client),
	}
	if p.State == supervise.Backoff || p.State == supervise.Failed {
		node.Reason = p.Reason
	}
	node.Reason, node.Failure = topologies.Redact(node.Reason), topologies.Redact(node.Failure)
	node.Stack = topologies.Redact(p.Stack)
	return node
}

func (v actorView) InspectActor(path string) (admin.ActorNode, error) {
	found, ok := v.ActorTree().Find(path)
	if !ok {
		return admin.ActorNode{}, fmt.Errorf("%w: actor %s", admin.ErrNotFound, path)
	}
	return found, nil
}

func (v actorView) RestartActor(path string) error {
	return v.disturb(func() error { return v.env.tree.Restart(path) })
}

func (v actorView) KillActor(path string) error {
	return v.disturb(func() error { return v.env.tree.Kill(path, "killed on purpose") })
}

func (v actorView) disturb(do func() error) error {
	if !v.env.Config.AllowChaos {
		return admin.ErrNoChaos
	}
	err := do()
	if errors.Is(err, supervise.ErrNoPart) {
		return fmt.Errorf("%w: %w", admin.ErrNotFound, err)
	}
	return err
}
