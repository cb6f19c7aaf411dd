package transport

import (
	"errors"
	"slices"
)

// previousAnnouncement has what only nodes of 65756b96 announce.
type previousAnnouncement struct {
	// AnyDirect says that it takes direct connections of either kind. Such a node waits for the peer's handshake
	// on those that it opens, so this one must not set the field.
	AnyDirect bool `json:"direct,omitempty"`
}

var errNoRollingUpgrade = errors.New("it runs a release before 65756b96, from which there is no rolling upgrade: stop all nodes, then start them with this release")

// checkRelease returns an error unless this node may work with the sender of g. A hello without a
// number is one of 65756b96, unless it lacks the list of links, as those of the first two releases do.
func checkRelease(g greeting) error {
	if g.release == 0 && !slices.ContainsFunc(g.hears, func(h heard) bool { return h.node == 0 }) {
		return errNoRollingUpgrade
	}
	return g.release.Check()
}
