// Package storeplace decides where the store of an agent lies when --data does not say,
// and keeps it out of the directories that Flume empties.
//
// Flume deletes everything in a checkpointDir whose checkpoint it cannot use, and follows
// symbolic links as it does so. So a store lies in dataDirs or beside the checkpointDir, and
// only a pointer, a small file with the store's path, lies in it.
package storeplace

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// besideSuffix makes the name of a store of the directory that it lies beside.
const besideSuffix = ".sluice"

// Entry is a path where a store, or a pointer to it, may lie.
type Entry struct {
	Dir string
	Why string // for people; empty for a place that only holds pointers
}

// Places are those that an agent's configuration names.
type Places struct {
	agent *topologies.Agent
	home  string
	// own are named by channels, in order of preference. They begin with those in data.
	own     []Entry
	data    []Entry
	avoided []Entry // of data: a store may lie there, but another place on that disk is better
	// pointers bear the agent's name, since a checkpointDir may become another agent's; the
	// dot keeps them apart from stores, as no agent has one in its name.
	pointers []Entry
	// Agents of one name may share the directory of their position files, and the home
	// directory: these count only where a channel on disk names no checkpointDir, or
	// nothing else is named.
	shared         []Entry
	checkpointDirs []string // as named by file channels
	dataDirs       []string
	emptied        []string // all that Flume may empty
}

// Of lists the places of a, whose user has the given home directory.
func Of(a *topologies.Agent, home string) *Places {
	p := &Places{agent: a, home: home}
	inHome, nameless := filepath.Join(home, ".flume", "sluice"), false
	for _, c := range a.Channels {
		if c.Kind == nil || c.Kind.Has(kinds.InMemory) {
			continue
		}
		p.addDataDirs(c)
		dir := p.path(c.Settings, "checkpointDir")
		p.emptied = append(p.emptied, dir, p.path(c.Settings, "backupCheckpointDir"))
		if dir == "" || c.Kind.Name != "file" {
			dir, nameless = inHome, true
			p.emptied = append(p.emptied, filepath.Join(home, ".flume", "file-channel", "checkpoint"))
		} else {
			p.checkpointDirs = append(p.checkpointDirs, dir)
			p.own = append(p.own, Entry{Dir: dir + besideSuffix, Why: "beside checkpointDir of channel " + c.Name})
			p.own = append(p.own, Entry{Dir: filepath.Join(dir, "sluice"), Why: "in checkpointDir of channel " + c.Name})
		}
		p.pointers = append(p.pointers, Entry{Dir: filepath.Join(dir, "sluice."+a.Name)})
	}
	p.own = slices.Concat(p.data, p.own)
	if nameless || len(p.own) == 0 {
		for _, s := range a.Sources {
			if file := p.path(s.Settings, "positionFile"); file != "" && s.Kind != nil && s.Kind.Name == "taildir" {
				p.shared = append(p.shared, Entry{Dir: filepath.Join(filepath.Dir(file), "sluice-"+a.Name), Why: "beside positionFile of source " + s.Name})
			}
		}
		p.shared = append(p.shared, Entry{Dir: filepath.Join(inHome, a.Name), Why: "in the home directory"})
	}
	return p
}

// path is the absolute path that a property names, or "".
func (p *Places) path(s topologies.Settings, property string) string {
	v, _ := s.Value(property)
	return p.absolute(v.Text)
}

// absolute reads a leading ~ as Flume does.
func (p *Places) absolute(path string) string {
	if path == "~" || strings.HasPrefix(path, "~/") {
		path = filepath.Join(p.home, path[1:])
	}
	if abs, err := filepath.Abs(path); err == nil && path != "" {
		return abs
	}
	return path
}

// Find returns the store, whatever the order of the components, or the place for a new one.
// It changes nothing.
func (p *Places) Find() (dir, why string, err error) {
	found, err := p.ownStores()
	if len(found) == 0 && err == nil {
		found, err = stores(p.shared)
		found = found[:min(len(found), 1)] // others may be another's
	}
	switch {
	case len(found) == 1:
		return found[0].Dir, found[0].Why, nil
	case len(found) == 0 && err != nil:
		return "", "", fmt.Errorf("agent %s: %w", p.agent.Name, err)
	case len(found) == 0:
		first := p.New()
		return first.Dir, "new, " + first.Why, nil
	}
	var list []string
	for _, f := range found {
		list = append(list, fmt.Sprintf("%s (%s)", f.Dir, f.Why))
	}
	return "", "", fmt.Errorf("agent %s has %d stores: %s; choose one with --data", p.agent.Name, len(found), strings.Join(list, ", "))
}

// ownStores are those that the channels' directories lead to.
func (p *Places) ownStores() (found []Entry, missing error) {
	found, missing = stores(slices.Concat(p.own, p.pointers))
	for _, c := range p.all() {
		if len(found) == 0 && storedir.Exists(c.Dir+copiedSuffix) { // a move was interrupted
			found = []Entry{{Dir: c.Dir + copiedSuffix, Why: c.Why}}
		}
	}
	if len(found) == 0 && missing == nil {
		found, _ = stores(p.records()) // Flume has deleted the pointers
	}
	return found, missing
}

// New is the place for a new store.
func (p *Places) New() Entry {
	for _, own := range p.own {
		if isDir(own.Dir) && isLink(own.Dir) { // the operator has chosen a disk
			return own
		}
	}
	if safe, ok := p.safe(p.all()); ok {
		return safe
	}
	exposed := slices.IndexFunc(p.own, func(own Entry) bool { return p.emptiedAround(own.Dir) != "" })
	return p.all()[max(exposed, 0)]
}

func (p *Places) all() []Entry { return slices.Concat(p.own, p.shared) }

// safe is the first place that Flume leaves alone and that can hold a store.
func (p *Places) safe(places []Entry) (Entry, bool) {
	for _, c := range places {
		if !slices.Contains(p.avoided, c) && p.emptiedAround(c.Dir) == "" && fitsVolume(c.Dir) && (len(p.own) == 0 || creatable(c.Dir)) {
			return c, true
		}
	}
	return Entry{}, false
}

// fitsVolume is false for a new store beside a directory on another file system: its parent
// may be that of a container, which does not last.
func fitsVolume(dir string) bool {
	volume, beside := strings.CutSuffix(dir, besideSuffix)
	return !beside || isDir(dir) || sameDisk(volume, filepath.Dir(dir))
}

// creatable reports whether dir, or the nearest directory above it that exists, is writable.
func creatable(dir string) bool { return unix.Access(nearestDir(dir), unix.W_OK|unix.X_OK) == nil }

func nearestDir(dir string) string {
	for !isDir(dir) && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
	}
	return dir
}

// emptiedAround is the directory that Flume may empty and that holds dir, or "".
func (p *Places) emptiedAround(dir string) string {
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		for _, emptied := range p.emptied {
			if emptied == dir || durable.SameFile(emptied, dir) {
				return emptied
			}
		}
	}
	return ""
}

// Exposed warns if the store in dir is where Flume may delete it. Unless fixed is set, as by
// --data, that is only so if Move has no place for it.
func (p *Places) Exposed(dir string, fixed bool) []topologies.Fault {
	abs, err := filepath.Abs(dir)
	emptied := p.emptiedAround(abs)
	if _, movable := p.safe(p.all()); dir == "" || err != nil || emptied == "" || movable && !fixed {
		return nil
	}
	return []topologies.Fault{{
		Code: "SL0551", Severity: topologies.Warning, Agent: p.agent.Name, Pos: p.agent.Channels[0].Pos,
		Message: fmt.Sprintf("the store %s is in %s, which Flume empties when it discards its checkpoint", abs, emptied),
		Hint:    "before Flume runs again, stop sluice, move the store to a lasting directory outside, and name that with --data",
	}}
}

// stores are the places where a store is, each once. missing tells of a pointer or link that
// leads to nothing, as to a disk that is not mounted.
func stores(places []Entry) (found []Entry, missing error) {
	for _, p := range places {
		to := storedir.Follow(p.Dir)
		pointer := to != p.Dir
		if link, err := os.Readlink(p.Dir); err == nil && (p.Why == "" || !isDir(p.Dir)) {
			to, pointer = link, true
			if !filepath.IsAbs(link) {
				to = filepath.Join(filepath.Dir(p.Dir), link)
			}
			to = storedir.Follow(to)
		}
		// A pointer beside checkpointDir stays behind when an operator clears the channel.
		leftover := p.Why != "" && strings.HasSuffix(p.Dir, besideSuffix) && !isLink(p.Dir)
		switch {
		case !storedir.Exists(to) && pointer && !leftover:
			missing = fmt.Errorf("the store %s is missing or unreadable, and with it any events that were not delivered: restore it, or delete %s to start with an empty store", to, p.Dir)
		case !storedir.Exists(to), holds(found, to):
		case pointer:
			found = append(found, Entry{Dir: to, Why: p.Dir + " leads there"})
		default:
			found = append(found, p)
		}
	}
	return found, missing
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

func isLink(path string) bool {
	_, err := os.Readlink(path)
	return err == nil
}

// Mounts is the text of /proc/self/mounts.
type Mounts string

// ReadMounts is empty except on Linux.
func ReadMounts() Mounts {
	text, _ := os.ReadFile("/proc/self/mounts")
	return Mounts(text)
}

// onVolume reports whether dir can outlast its container.
func (m Mounts) onVolume(dir string) bool {
	deepest, fileSystem := "/", ""
	for line := range strings.Lines(string(m)) {
		fields := strings.Fields(line)
		if len(fields) < 3 {
			continue
		}
		point := strings.ReplaceAll(fields[1], `\040`, " ")
		if isBelow(dir, point) && len(point) >= len(deepest) {
			deepest, fileSystem = point, fields[2]
		}
	}
	return deepest != "/" && fileSystem != "tmpfs"
}

// PrefersImage reports whether the store belongs in image, the data directory of sluice's image.
// That is often an anonymous volume, which a new container lacks. So it yields to a volume that the
// configuration names, unless it has a store already.
func (p *Places) PrefersImage(image string, mounts Mounts) bool {
	if storedir.Exists(image) {
		return true
	}
	dir, _, err := p.Find()
	switch {
	case err != nil, storedir.Exists(dir): // there are several stores, or one is missing, or there is one
		return false
	case len(p.own) == 0:
		return !mounts.onVolume(dir) || !creatable(dir)
	}
	return !mounts.onVolume(dir) && mounts.onVolume(image)
}
