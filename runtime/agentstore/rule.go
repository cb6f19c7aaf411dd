package agentstore

import (
	"slices"
	"time"

	"github.com/sluicehq/sluice/runtime/internal/storeplace"
)

// candidate is a store, and how its owner compares with the starting agent. The rule reads nothing else.
type candidate struct {
	storeplace.Found
	owner   owner
	name    string // of the owner; "" for a store of an early release, which has none
	id      string // the same in copies of a store
	used    time.Time
	running bool

	sameName bool
	sibling  bool // the owner is another agent in the agent's file
	renamed  bool // the owner's name is no longer in its file, which is the agent's now or is gone
	fits     bool // there is no owner, and the content does not speak against the agent

	samePath bool // of the configuration; all temporary files and pipes count as one path
	sameFile bool // a lasting path, and no variable selects other sources or sinks
	fileGone bool

	sameSources, sameSinks   bool
	sharesSource, sharesSink bool
	duplicate                bool // both would deliver each event to the same place
	sameDirs                 bool
	dirsChanged              bool // since the last start
	otherDirs                bool // both name directories, and none in common

	readsJournal bool // the owner reads a journal that the agent reads
	// journals are the agent's journald sources that the store has a position for. Other
	// sources also keep theirs where Flume does.
	journals []string
}

func (c *candidate) isCopyOf(other *candidate) bool { return c.id != "" && c.id == other.id }

// isAnothers reports whether the owner lives on as another agent, though they may share a directory.
func (c *candidate) isAnothers() bool {
	movedHere := c.Inside && c.otherDirs && c.sharesSink && !c.running
	related := movedHere || c.samePath || c.fileGone || c.sameDirs || c.sharesSource || c.sameSources
	return c.sibling || c.name != "" && !related
}

// claim is why a store is the agent's. A greater one wins.
type claim int

const (
	noClaim claim = iota
	byContent
	byVariant // a variable or a temporary file has changed the sources or the sinks, as with a pod's address
	byEndpoints
	byFile
	byPointer
	byPlace
	byFileAndDirs // above byPlace, so that a choice made with --data lasts
)

func (c *candidate) claim() claim {
	switch {
	case c.isAnothers():
		return noClaim
	case c.sameName && c.sameFile && c.sameDirs:
		return byFileAndDirs
	case c.Inside:
		return byPlace
	case c.Linked && (c.sameFile || !c.otherDirs):
		return byPointer
	case c.otherDirs: // as in Flume, other directories make another channel
		return noClaim
	case c.sameName && c.sameFile && (c.Default || c.sharesSource || c.sameSources):
		return byFile
	case c.dirsChanged && !c.fileGone: // a copy of the file must not move the store of the original
		return noClaim
	case (c.sameName || c.renamed) && c.sameSources && c.sameSinks && (!c.running || c.duplicate):
		return byEndpoints
	case c.isVariant() && !c.running:
		return byVariant
	case c.fits:
		return byContent
	}
	return noClaim
}

func (c *candidate) isVariant() bool {
	return c.Default && c.sameName && c.samePath && (c.sameSources || c.sameSinks)
}

// choose returns the agent's store, or nil if it needs a new one. stores are sorted by last use, newest first.
func choose(stores []*candidate) *candidate {
	strongest := noClaim
	for _, c := range stores {
		strongest = max(strongest, c.claim())
	}
	best := slices.DeleteFunc(slices.Clone(stores), func(c *candidate) bool { return c.claim() < strongest })
	if strongest == noClaim || strongest == byVariant && len(best) > 1 { // then the file serves several agents
		return nil
	}
	unchanged := slices.IndexFunc(best, func(c *candidate) bool { return c.sameSources && c.sameSinks })
	return best[max(unchanged, 0)]
}

// predecessors are the running stores whose stop could change the outcome.
func predecessors(stores []*candidate) (dirs []string) {
	if c := choose(stores); c != nil && c.sameName && c.sameSources && !c.dirsChanged {
		return nil // the daemon itself waits for an agent that is restarted unchanged
	}
	for _, c := range stores {
		if c.running && (c.claim() != noClaim || c.isVariant() || c.sharesSource) {
			dirs = append(dirs, c.Dir)
		}
	}
	return dirs
}

// stake is what another store may hold for the agent.
type stake struct {
	newer   bool // all that has happened since the chosen store was copied from it
	journal bool // a position
	events  bool // in any channel
	removed bool // events in the channels that its owner has removed
}

// stakeIn says what the agent me may leave behind in c if it runs with chosen, which is nil for a new
// store. Only what it has gained since its last start counts, so each choice is asked for once.
func stakeIn(c, chosen *candidate, me owner) (s stake) {
	gained, journals := me.uses(), c.journals
	switch {
	case chosen == nil:
		s.events = c.sameName && c.sameFile && !c.otherDirs || c.isVariant() || c.fileGone && c.sharesSink || c.Default && c.name == "" && len(me.Dirs) == 0
	case c == chosen, c.isCopyOf(chosen):
		mine := !chosen.sameDirs && chosen.dirsChanged || c.sameName && c.sameFile
		return stake{newer: mine && c.used.Sub(chosen.used) > time.Second} // tar rounds times
	case chosen.name == "":
		return stakeBesideUnowned(c)
	default:
		gained, journals = without(gained, chosen.owner.uses()), without(journals, chosen.journals)
	}
	inputs := without(gained, me.Sinks.IDs) // many agents have one destination
	shares := overlap(inputs, c.owner.Dirs) || overlap(inputs, c.owner.Sources.IDs) || (c.Inside || c.Linked) && overlap(gained, me.Dirs)
	s.events = (s.events || shares) && !c.running // its owner delivers them
	s.removed = (shares || overlap(gained, c.owner.Former)) && c.owner.Channels != nil
	secondReader := c.running && c.readsJournal && !c.sharesSink && !overlap(me.Sinks.IDs, c.owner.Former)
	s.journal = len(journals) > 0 && !secondReader
	return s
}

func without(all, some []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(some, s) })
}

func overlap(a, b []string) bool { return len(without(a, b)) < len(a) }
