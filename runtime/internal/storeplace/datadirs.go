package storeplace

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/topologies"
)

// Dirs are the checkpointDirs and dataDirs that the agent's channels name, sorted, and never nil.
func (p *Places) Dirs() []string {
	dirs := append(append([]string{}, p.checkpointDirs...), p.dataDirs...)
	slices.Sort(dirs)
	return slices.Compact(dirs)
}

func hasDataDirs(c topologies.Component) bool {
	return c.Kind != nil && (c.Kind.Name == "file" || c.Kind.Name == "spillablememory")
}

// dataDirsOf lists existing directories first: a missing one may be a disk that is not mounted.
func (p *Places) dataDirsOf(c topologies.Component) (dirs []string) {
	var missing []string
	list, _ := c.Settings.Value("dataDirs")
	for dir := range strings.SplitSeq(list.Text, ",") {
		switch dir = p.absolute(strings.TrimSpace(dir)); {
		case dir == "", !hasDataDirs(c):
		case isDir(dir):
			dirs = append(dirs, dir)
		default:
			missing = append(missing, dir)
		}
	}
	return append(dirs, missing...)
}

// addDataDirs prefers a store inside, where it is moved and cleared with its channel. A store of
// several channels lies beside, so that clearing one does not delete the events of the others.
func (p *Places) addDataDirs(c topologies.Component) {
	several := slices.ContainsFunc(p.agent.Channels, func(other topologies.Component) bool {
		return other.Name != c.Name && hasDataDirs(other)
	})
	for _, dir := range p.dataDirsOf(c) {
		inside := Entry{Dir: filepath.Join(dir, "sluice-"+p.agent.Name), Why: "in dataDirs of channel " + c.Name}
		beside := Entry{Dir: dir + besideSuffix, Why: "beside dataDirs of channel " + c.Name}
		if several && fitsVolume(beside.Dir) && creatable(beside.Dir) {
			p.avoided = append(p.avoided, inside)
		}
		p.data = append(p.data, inside, beside)
		p.dataDirs = append(p.dataDirs, dir)
	}
}

// Misplaced warns of each channel whose dataDirs name a disk that the store in dir is not on.
func (p *Places) Misplaced(dir string) (faults []topologies.Fault) {
	hint := "an agent has one store: leave room there for the whole backlog, or run an agent for each disk"
	if best := p.New().Dir; !holds(p.data, dir) && holds(p.data, best) && !sameDisk(best, dir) {
		hint = "stop the agent, create " + filepath.Dir(best) + ", and move the store to " + best
	}
	for _, c := range p.agent.Channels {
		unused := slices.DeleteFunc(p.dataDirsOf(c), func(data string) bool { return sameDisk(data, dir) })
		if len(unused) > 0 {
			v, _ := c.Settings.Value("dataDirs")
			faults = append(faults, topologies.Fault{
				Code: "SL0552", Severity: topologies.Warning, Agent: p.agent.Name, Pos: v.Pos, Hint: hint,
				Message: fmt.Sprintf("the backlog of channel %s is in %s, not on the disk of its dataDirs %s", c.Name, dir, strings.Join(unused, ", ")),
			})
		}
	}
	return faults
}

func sameDisk(a, b string) bool {
	var one, two unix.Stat_t
	return unix.Stat(nearestDir(a), &one) != nil || unix.Stat(nearestDir(b), &two) != nil || one.Dev == two.Dev
}

func holds(places []Entry, dir string) bool {
	return slices.ContainsFunc(places, func(c Entry) bool { return c.Dir == dir || durable.SameFile(c.Dir, dir) })
}
