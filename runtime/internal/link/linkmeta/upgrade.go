package linkmeta

import (
	"fmt"

	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/release"
)

// checkRelease is Number.Check for the Export of a sluice. None has a number before release 7,
// but one without a lineage is known to be older than the previous release.
func (e Export) checkRelease() error {
	if len(e.Lineage) == 0 {
		return fmt.Errorf("it runs a release before %d and this is release %d: upgrade it", release.Previous, release.Current)
	}
	return e.Release.Check()
}

// WentBack reports whether the topic's rollback has finished. Earlier releases marked only the link.
func (m Mirror) WentBack(l Link) bool {
	return m.State == linkapi.Frozen && (m.RolledBack || l.State == linkapi.RolledBack)
}

// LacksInventory reports that a standby has copied only users, topologies and topics from its
// source: one of the two ran release 3 when they last met, which had no lineage and no inventory.
func (s Source) LacksInventory() bool { return len(s.Lineage) == 0 }
