package node

import (
	"fmt"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/admin"
)

// accessWarnings reports where the node's settings do not match the stored users and ACLs.
// None makes the node unready: securing a running cluster passes through these states.
func (n *Node) accessWarnings() (warnings []admin.Reason) {
	s, image := n.served.Load(), n.metadata()
	if s == nil || image == nil {
		return nil
	}
	warn := func(format string, args ...any) {
		warnings = append(warnings, admin.Reason{Part: "node", State: agent.Running, Reason: fmt.Sprintf(format, args...)})
	}
	if s.addr != "" && n.authorizer == nil && image.ACLs().Len() > 0 {
		warn("ACLs are stored, but this node has no authorizer, so every Kafka client may do everything; restart it with its security settings, or with --acls")
	}
	if image.HasUsers() {
		if !hasUsers(n.opt.Config) {
			warn("users are stored, but this node asks nobody to log in; restart it with its security settings or a SASL listener, or remove the users with sluice user delete")
		}
		return warnings
	}
	next := "run sluice user create NAME --initial-users FILE, and restart with --initial-users FILE"
	if image.UserSeed() != "" {
		next = `--initial-users works only once, so see "A lost password" in docs/authentication.md`
	}
	for _, listener := range s.needUsers {
		warn("nobody can log in on listener %s, since no user is stored; %s", listener, next)
	}
	return warnings
}
