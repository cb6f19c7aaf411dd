package agentstore

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/sluicehq/sluice/actors/agent"
)

// formerSelf is the store of an agent under an earlier name.
type formerSelf struct{ dir, name string }

// renamedFrom finds the one stopped agent that was in the same files, is there no more, and had
// the same sources and sinks. Anything less could be another agent.
func (c *choice) renamedFrom() (former formerSelf, ok bool) {
	if isGenerated(c.me.Config) || len(c.me.Sources.IDs) == 0 {
		return formerSelf{}, false
	}
	var found []formerSelf
	for _, dir := range c.shared.OfAnyAgent() {
		agents, _ := os.ReadDir(filepath.Join(dir, "agents")) // fails if dir is not a store
		for _, a := range agents {
			o, owned := readOwner(dir, a.Name())
			present := a.Name() == c.Agent.Name || slices.Contains(c.OtherAgents, a.Name()) // a crash in takeOver leaves both names
			if !owned || present || locate(o.Config, c.me.Config) != sameConfig {
				continue
			}
			if c.me.Sources.equal(o.Sources) && c.me.Sinks.equal(o.Sinks) && c.me.sameText(o) && !inUse(dir) {
				found = append(found, formerSelf{dir, a.Name()})
			}
		}
	}
	if len(found) != 1 {
		return formerSelf{}, false
	}
	return found[0], true
}

// takeOver registers the store under the agent's new name, then unregisters the old name.
func (c *choice) takeOver(former formerSelf) error {
	if err := agent.RenameIn(former.dir, former.name, c.Agent.Name); err != nil {
		return err
	}
	err := c.me.write(former.dir, c.Agent.Name)
	if err == nil && c.shared.Usable() {
		err = c.shared.Point(former.dir, c.me.tag(0))
	} else if err == nil {
		err = c.own.Link(former.dir)
	}
	if err != nil {
		return err
	}
	none := endpoints{IDs: []string{"renamed"}}
	return owner{Config: []string{"agent " + c.Agent.Name}, Sources: none, Sinks: none}.write(former.dir, former.name)
}
