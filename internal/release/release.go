// Package release numbers sluice's releases, and decides which of them may work together.
package release

import "fmt"

// Number is a release's line in .ci/released, counted from 1. Nodes, hosts and links send it in
// their hello. The zero value is that of a hello without one.
type Number int

const (
	// Previous is 65756b96, the only release from which a rolling upgrade starts.
	Previous Number = 6
	// Current is this program.
	Current Number = 7
)

// OrPrevious reads a hello without a number as one of the previous release, which sent none.
func (n Number) OrPrevious() Number {
	if n == 0 {
		return Previous
	}
	return n
}

// Unnumbered describes, for an operator, the release of a node whose status has no number.
func Unnumbered() string { return fmt.Sprintf("%d or older", Previous) }

// Check returns an error unless a peer of this release may work with this program: it is at most
// one release older or newer.
func (n Number) Check() error {
	switch n = n.OrPrevious(); {
	case n < Previous:
		return fmt.Errorf("it runs release %d and this is release %d: upgrade it", n, Current)
	case n > Current+1:
		return fmt.Errorf("it runs release %d and this is release %d: upgrade this one first, one release at a time", n, Current)
	}
	return nil
}

// Headers of requests to the admin API that a node of 65756b96 needs.
const (
	// UserAgent must differ from Go's default, to which that node answers a refused removal with success.
	UserAgent = "sluice"
	// BackupHolesHeader must be "true", or that node fills the holes of a backup with zeros.
	BackupHolesHeader = "Sluice-Backup-Holes"
)
