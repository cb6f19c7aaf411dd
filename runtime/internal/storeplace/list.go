package storeplace

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/topologies"
)

// Found is a store, or a directory that an agent has reserved for one. At most one flag is set.
type Found struct {
	Entry
	Inside  bool // it lies in or beside one of the agent's Dirs
	Linked  bool // a pointer of one of these leads to it
	Default bool // it is among the Shared entries of the agent's name
}

// Stores lists each store that can be found from here once, whoever owns it. missing tells of a
// pointer in a checkpointDir that leads to nothing.
func (p *Places) Stores() (all []Found, missing error) {
	var mine []Entry
	own, shared := p.Split()
	if own != nil {
		mine, missing = own.ownStores()
	}
	_, defaults := Of(&topologies.Agent{Name: p.agent.Name, Sources: p.agent.Sources}, p.home).Split()
	byName := append(shared.Entries(), defaults.Entries()...)
	others := withPrefix(p.recordsDir()+"/", "where it was")
	for _, dir := range shared.OfAnyAgent() {
		name, tag, tagged := strings.Cut(strings.TrimPrefix(filepath.Base(dir), "sluice-"), ".")
		if isDir(filepath.Join(dir, "agents", name)) && (!tagged || tagForm.MatchString("."+tag)) { // else it is set aside, as in a1.bak
			others = append(others, Entry{Dir: dir, Why: "where it was"})
		}
	}
	for _, c := range directories(slices.Concat(mine, byName, others)) {
		isMine, inside := holds(mine, c.Dir), holds(p.own, c.Dir)
		all = append(all, Found{Entry: c, Inside: isMine && inside, Linked: isMine && !inside, Default: !isMine && holds(byName, c.Dir)})
	}
	return all, missing
}

// withPrefix lists the entries of one directory whose paths begin with prefix.
func withPrefix(prefix, why string) (found []Entry) {
	parent, name := filepath.Split(prefix)
	entries, _ := os.ReadDir(parent) // a missing directory has none
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), name) {
			found = append(found, Entry{Dir: parent + e.Name(), Why: why})
		}
	}
	return found
}

// directories are those that places are or point to, each once.
func directories(places []Entry) (found []Entry) {
	for _, p := range places {
		p.Dir = storedir.Follow(p.Dir)
		if isDir(p.Dir) && !holds(found, p.Dir) {
			found = append(found, p)
		}
	}
	return found
}
