// Package removal checks that a node which leaves its cluster takes no events with it.
package removal

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
)

const (
	statusTimeout  = 5 * time.Second
	agentsStopPoll = 250 * time.Millisecond
	// agentsStopMax outlasts the time limits of a stopping source, channel and sink.
	agentsStopMax = time.Minute
)

// LetterCheck keeps a removal from succeeding while the node has dead letters or stranded events, which are not replicated.
type LetterCheck struct {
	Status   func(ctx context.Context, node string) (admin.Status, error)
	Warnings io.Writer
	// Advice ends the text of a refusal.
	Advice string
}

// Before comes before a removal, while the node's letters can still be redriven.
func (l LetterCheck) Before(ctx context.Context, node string) error {
	s, _ := l.Status(ctx, node) // After reports a node that does not answer
	if what, remedy := describeOnlyCopy(s); what != "" {
		return fmt.Errorf("remove %s: it has the only copy of %s; %s%s", node, what, remedy, l.Advice)
	}
	return nil
}

// After finds the dead letters that agents have made during a removal, such as from their memory channels.
func (l LetterCheck) After(ctx context.Context, node string, abandon bool) error {
	deadline := time.Now().Add(agentsStopMax)
	s, err := l.Status(ctx, node)
	for err == nil && !abandon && runsDeployedAgents(s) {
		if time.Now().After(deadline) || !backoff.Sleep(ctx, agentsStopPoll) {
			return fmt.Errorf("node %s is removed, but its agents are still stopping and may leave dead letters; run this command again", node)
		}
		s, err = l.Status(ctx, node)
	}
	switch what, remedy := describeOnlyCopy(s); {
	case err != nil:
		_, _ = fmt.Fprintf(l.Warnings, "warning: cannot ask %s for its dead letters and undelivered events; check its data directory before you delete that\n", node)
	case what == "":
	case abandon:
		_, _ = fmt.Fprintf(l.Warnings, "warning: leaving %s on the disk of %s\n", what, node)
	default:
		return fmt.Errorf("node %s is removed, but has the only copy of %s; restart it so that it rejoins, %s and remove it again%s", node, what, remedy, l.Advice)
	}
	return ctx.Err()
}

// StatusVia returns a [LetterCheck.Status] that asks any node through c.
func StatusVia(c *admin.Client) func(context.Context, string) (admin.Status, error) {
	return func(ctx context.Context, node string) (admin.Status, error) {
		ctx, cancel := context.WithTimeout(ctx, statusTimeout)
		defer cancel()
		return c.On(node).Status(ctx)
	}
}

// runsDeployedAgents ignores the agents of the node's own files, which a removal does not stop.
func runsDeployedAgents(s admin.Status) bool {
	for _, a := range s.Agents {
		if slices.ContainsFunc(s.Deployed, func(d deploy.Deployed) bool { return d.Name == a.Topology && len(d.Nodes[a.Name]) > 0 }) {
			return true
		}
	}
	return false
}

// describeOnlyCopy is empty for a node whose disk may be deleted after its removal.
func describeOnlyCopy(s admin.Status) (what, remedy string) {
	if letters := describeLetters(s); letters != "" {
		return terminal.Escape(strings.Join(append([]string{letters}, s.Stranded...), ", ")), "redrive or purge the letters (see sluice dlq list)"
	}
	return terminal.Escape(strings.Join(s.Stranded, ", ")), "deploy the agent on it again to deliver them"
}

// describeLetters is empty for a node without dead letters.
func describeLetters(s admin.Status) string {
	letters := 0
	for _, q := range s.DeadLetterQueues {
		if q.Error != "" {
			return "the dead letters in the unreadable queue " + q.Name
		}
		letters += int(q.Letters)
	}
	if letters == 0 {
		return ""
	}
	return plural.Count(letters, "dead letter")
}
