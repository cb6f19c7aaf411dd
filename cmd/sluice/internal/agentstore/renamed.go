package agentstore

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/sluicehq/sluice/actors/agent"
)

// formerSelf is the store of an agent under an earlier name.
type formerSelf struct {
	dir, name string
	owner     owner
}

// vanishedAgents lists the stopped agents of other names that are no longer in their files:
// those are this agent's now, or are gone.
func (c *choice) vanishedAgents() (found []formerSelf) {
	for _, dir := range c.shared.OfAnyAgent() {
		agents, _ := os.ReadDir(filepath.Join(dir, "agents")) // fails if dir is not a store
		for _, a := range agents {
			o, owned := readOwner(dir, a.Name())
			present := a.Name() == c.Agent.Name || slices.Contains(c.OtherAgents, a.Name()) // a crash in takeOver leaves both names
			where := locate(o.Config, c.me.Config)
			if owned && !present && (where == sameConfig || where == goneFile) && !inUse(dir) {
				found = append(found, formerSelf{dir, a.Name(), o})
			}
		}
	}
	return found
}

// renamedFrom finds the one vanished agent that had the same sources and sinks. Anything less
// could be another agent.
func (c *choice) renamedFrom() (former formerSelf, ok bool) {
	if isGenerated(c.me.Config) || len(c.me.Sources.IDs) == 0 {
		return formerSelf{}, false
	}
	found := slices.DeleteFunc(c.vanishedAgents(), func(f formerSelf) bool {
		o := f.owner
		return isGenerated(o.Config) || !c.me.Sources.equal(o.Sources) || !c.me.Sinks.equal(o.Sinks) || !c.me.sameText(o)
	})
	if len(found) != 1 {
		return formerSelf{}, false
	}
	return found[0], true
}

// warnOfVanishedAgents names the backlogs that a rename with other edits may have left behind.
func (c *choice) warnOfVanishedAgents(chosen string) {
	others := slices.DeleteFunc(c.vanishedAgents(), func(f formerSelf) bool { return sameFile(f.dir, chosen) })
	for _, f := range others[:min(len(others), readsMax)] {
		former := *c.Agent
		former.Name = f.name
		state, err := c.readState(f.dir, &former)
		if err != nil || backlog(state) > 0 || hasFiles(filepath.Join(f.dir, "staging")) {
			c.Log.Warn("the store of an agent that is no longer configured may hold undelivered events; to deliver them, run it under its old name with --data and this path",
				"store", f.dir, "name", f.name, "owner", f.owner.String())
		}
	}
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
