package fleet

import (
	"context"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/release"
)

// checkRelease is Number.Check for a hello or its answer. Neither has a number before release 7,
// but one without Parts is known to be older than the previous release.
func checkRelease(n release.Number, parts bool) error {
	if !parts {
		return fmt.Errorf("it runs a release before %d and this is release %d: upgrade it", release.Previous, release.Current)
	}
	return n.Check()
}

// protocol reads 101, which a host of the previous release states after its name has changed, as 1.
func (h Hello) protocol() int {
	if h.Protocol == 101 {
		return 1
	}
	return h.Protocol
}

// recordsRemovals is a question of nodes of the previous release. They set RemovalsSince of a
// token only if every node answers true.
const recordsRemovals = "removals"

const upgradeTokensEvery = 10 * time.Second

// upgradeTokens sets RemovalsSince of the tokens that lack it. Release 3 removed hosts without a
// trace, and releases 4 to 6 left it out if a node did not answer recordsRemovals.
func (c *coordinator) upgradeTokens(ctx context.Context, now time.Time) {
	if now.Sub(c.tokensChecked) < upgradeTokensEvery {
		return
	}
	c.tokensChecked = now
	var changes []controller.ObjectChange
	for _, token := range c.tokens.all(c.image()) {
		if t := *token.value; t.RemovalsSince.IsZero() && t.state() == tokenValid {
			t.RemovalsSince = now
			changes = append(changes, c.tokens.replace(token, &t))
		}
	}
	if len(changes) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, upgradeTokensEvery)
	defer cancel()
	if err := c.alter(ctx, changes...); err != nil {
		c.node.Log.Debug("cannot update join tokens; retrying", "err", err)
	}
}

// withOrigin completes a release that a node of an earlier release has stored.
func (s *standing) withOrigin(topology string, r Release) Release {
	for _, d := range s.image.History(topology) {
		if r.Origin == (Origin{}) && d.Version == r.Version {
			r.Origin = s.originOf(d)
		}
	}
	return r
}
