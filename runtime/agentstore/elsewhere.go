package agentstore

import (
	"cmp"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/internal/text/servertext"
	"github.com/sluicehq/sluice/internal/text/shellword"
	"github.com/sluicehq/sluice/runtime/internal/storeplace"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// apartMax is how many stores an owner remembers as those of other instances.
const apartMax = 100

const leaveBacklog = "To leave that there, as for a second agent or node, start once with --leave-backlog"

// registry finds the stores of the agent's configuration that only another --data or HOME leads to.
func (s *search) registry() storeplace.Registry {
	r := storeplace.Registry{Machine: s.MachineDir, Home: s.Home}
	if isTemporary(s.me.Config) {
		r.Keys = []string{fmt.Sprint(s.Agent.Name, absolute("."), s.me.Sources.Written, s.me.Sinks.Written)}
		return r
	}
	resolved := slices.Clone(s.me.Config)
	for i, path := range resolved {
		if target, err := filepath.EvalSymlinks(path); err == nil {
			resolved[i] = target
		}
	}
	for _, paths := range [][]string{s.me.Config, resolved} {
		r.Keys = append(r.Keys, s.Agent.Name+"\n"+anyRelease(strings.Join(paths, "\n")))
	}
	r.Keys = slices.Compact(r.Keys)
	return r
}

// twins are the stores that the same agent has run with, wherever they lie, by last use, newest first.
func (s *search) twins() (twins []*candidate) {
	registered := s.registry().Stores()
	dirs := slices.Clone(registered)
	for _, c := range s.stores {
		dirs = append(dirs, c.Dir)
	}
	dirs = append(dirs, s.unregistered()...)
	for i, dir := range dirs {
		if slices.ContainsFunc(dirs[:i], func(other string) bool { return durable.SameFile(other, dir) }) || !storedir.Exists(dir) {
			continue
		}
		if c := s.storeIn(dir); c.isTwin(i < len(registered)) {
			c.running = inUse(dir)
			twins = append(twins, c)
		}
	}
	slices.SortStableFunc(twins, func(a, b *candidate) int { return b.used.Compare(a.used) })
	return twins
}

// isTwin reports whether the owner is this very agent. A temporary file is known only by the registry's key.
func (c *candidate) isTwin(registered bool) bool {
	sameFile := c.sameFile || registered && c.samePath && c.sameSources && c.sameSinks
	return c.sameName && sameFile && (!c.otherDirs || c.sharesSource)
}

// runningElsewhere are the twins that a start must wait for if they are stopping: they would pass for other instances.
func (s *search) runningElsewhere() (dirs []string) {
	mine := s.storeIn(s.Data)
	if s.Data == "" {
		mine = cmp.Or(choose(s.stores), mine)
	}
	for _, c := range s.twins() {
		if c.running && !c.isCopyOf(mine) && !c.isApartFrom(mine) && !s.isOtherNode(c) {
			dirs = append(dirs, c.Dir)
		}
	}
	return dirs
}

// storeIn describes a store that the rule need not know. For "" it is a new one.
func (s *search) storeIn(dir string) *candidate {
	if dir == "" {
		return &candidate{}
	}
	c := s.candidate(storeplace.Found{Entry: storeplace.Entry{Dir: dir, Why: "last used with this name and file"}})
	s.compare(c)
	return c
}

// lastElsewhere is the store for an agent that would otherwise get a new one, or nil. It is never
// a node's, whose topics and deployments an agent would not serve.
func (s *search) lastElsewhere() *candidate {
	for _, c := range s.twins() {
		if !c.running && !c.otherDirs && c.owner.Node == "" && s.at(c.Dir) == nil {
			return c
		}
	}
	return nil
}

func (c *candidate) isApartFrom(other *candidate) bool {
	return slices.Contains(c.owner.Apart, hash(other.id)) || slices.Contains(other.owner.Apart, hash(c.id))
}

// isOtherNode reports whether both the name and --data set the starting node apart from that of c.
func (s *search) isOtherNode(c *candidate) bool {
	return s.Node != "" && !s.DataOfNode && c.owner.Node != "" && c.owner.Node != s.Node
}

// remedy says how to deliver what c holds. A store opens only under the name of its node.
func (s *search) remedy(c *candidate) string {
	command := "sluice agent"
	if c.owner.Node != "" {
		command = "sluice serve --node " + shellword.Quote(c.owner.Node)
	}
	text := fmt.Sprintf("Start it with %s --data %s until its channels are empty", command, shellword.Quote(c.Dir))
	if c.owner.Node == s.Node {
		text += ", or move that store"
	}
	return servertext.OneLine(text)
}

// checkTwins refuses a start with the store in dir if that strands what a stopped twin holds. It
// returns the twins that belong to other instances of the agent from now on.
func (s *search) checkTwins(dir string, leave bool) (apart []string, err error) {
	mine := s.storeIn(dir)
	for _, c := range s.twins() {
		if c.running || c.isCopyOf(mine) || c.isApartFrom(mine) {
			continue
		}
		holds := strings.Join(s.held(c, stake{events: true, journal: len(without(c.journals, mine.journals)) > 0}), " and ")
		if holds == "" {
			continue
		}
		if !leave && !s.isOtherNode(c) && !s.ranUnrecorded(mine) {
			return nil, fmt.Errorf("it has also run with the store %s, which has %s (SL0553). %s. %s",
				servertext.OneLine(c.Dir), holds, s.remedy(c), leaveBacklog)
		}
		s.Log.Warn("another store of this agent is left as it is; to deliver its events, start with --data and its path", "store", c.Dir, "holds", holds)
		apart = append(apart, hash(c.id))
	}
	if leave || storedir.Exists(dir) {
		return apart, nil
	}
	return apart, s.checkOtherUsers(dir)
}

// checkOtherUsers refuses a new store while the agent may have events in one of another user.
func (s *search) checkOtherUsers(dir string) error {
	for _, f := range s.registry().Foreign() {
		if f.Dir == dir || isReserved(f.Dir) {
			continue
		}
		name := strconv.Itoa(f.User)
		if account, err := user.LookupId(name); err == nil {
			name = account.Username
		}
		return fmt.Errorf("user %s has run it with the store %s, which may have undelivered events (SL0553). "+
			"Start it as that user, or change the store's owner and name it with --data. %s", name, servertext.OneLine(f.Dir), leaveBacklog)
	}
	return nil
}

// isReserved is inUse for a path that a stranger has named, where opening a pipe would block.
func isReserved(store string) bool {
	info, err := os.Lstat(filepath.Join(store, "lock"))
	return err == nil && info.Mode().IsRegular() && inUse(store)
}

// runningTwins are other instances of the agent, whose store is in dir.
func (s *search) runningTwins(dir string) (apart []string) {
	for _, c := range s.twins() {
		if c.running && !durable.SameFile(c.Dir, dir) {
			apart = append(apart, hash(c.id))
		}
	}
	return apart
}

func hasLastingChannel(a *topologies.Agent) bool {
	return slices.ContainsFunc(a.Channels, func(c topologies.Component) bool { return c.Kind != nil && !c.Kind.Has(kinds.InMemory) })
}

// Stopped lets other users start the agent without a question if its store holds nothing.
func (s *Store) Stopped() {
	if s.last == nil || !hasLastingChannel(s.last.Agent) || inUse(s.Dir) {
		return
	}
	if len(s.last.held(s.last.storeIn(s.Dir), stake{events: true})) == 0 && !inUse(s.Dir) {
		_ = s.last.registry().Add(s.Dir, false) // a pointer that stays public makes them ask
	}
}

// AccountHome is the home directory of this user's account, whatever HOME says, or "".
func AccountHome() string {
	if account, err := user.Current(); err == nil {
		return account.HomeDir
	}
	return ""
}
