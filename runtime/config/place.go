package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/topologies"
)

// place is a directory where the store of an agent may lie. why says it for people; a
// link by LinkStore needs none.
type place struct{ dir, why string }

// AgentDir is where the store of an agent lies when nothing else is said: wherever its
// configuration keeps state and a store is, whatever the order of its components. A
// new one gets the first of these places, so that a switch from Flume needs no other.
func AgentDir(a *topologies.Agent, home string) (dir, why string, err error) {
	own, links, shared := agentPlaces(a, home)
	found, err := stores(slices.Concat(own, links))
	if len(found) == 0 && err == nil {
		found, err = stores(shared)
		found = found[:min(len(found), 1)] // others may be another's
	}
	switch {
	case len(found) == 1:
		return found[0].dir, found[0].why, nil
	case len(found) == 0 && err != nil:
		return "", "", fmt.Errorf("agent %s: %w", a.Name, err)
	case len(found) == 0:
		first := append(own, shared...)[0]
		return first.dir, "new, " + first.why, nil
	}
	var list []string
	for _, p := range found {
		list = append(list, fmt.Sprintf("%s (%s)", p.dir, p.why))
	}
	return "", "", fmt.Errorf("agent %s has %d stores: %s; choose one with --data", a.Name, len(found), strings.Join(list, ", "))
}

// stores are the places where a store is, each once. missing tells of a link that leads
// to nothing, as to a disk that is not mounted.
func stores(places []place) (found []place, missing error) {
	for _, p := range places {
		if to, err := os.Readlink(p.dir); err == nil {
			if _, err := os.Stat(p.dir); err != nil {
				missing = fmt.Errorf("%s leads to %s, which is missing: restore it, or delete the link to start with an empty store", p.dir, to)
				continue
			}
			if p.why == "" {
				p = place{to, p.dir + " leads there"}
			}
		}
		if persistence.Exists(p.dir) && !slices.ContainsFunc(found, p.same) {
			found = append(found, p)
		}
	}
	return found, missing
}

// LinkStore leaves links to a's store where its channels have their checkpointDirs: it
// is found there once the channel that named its place is gone.
func LinkStore(a *topologies.Agent, home, store string) error {
	var errs []error
	beside := place{dir: filepath.Dir(store)}
	_, links, _ := agentPlaces(a, home)
	for _, link := range links {
		if _, err := os.Readlink(link.dir); err == nil && !persistence.Exists(link.dir) {
			os.Remove(link.dir) // the store was moved
		}
		if beside.same(place{dir: filepath.Dir(link.dir)}) {
			continue
		}
		err := os.MkdirAll(filepath.Dir(link.dir), 0o700)
		if err == nil {
			err = os.Symlink(store, link.dir)
		}
		if !errors.Is(err, fs.ErrExist) { // from before
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// agentPlaces are where a's configuration keeps state, and where links lead to its store.
// These bear a's name, since a checkpointDir may become another agent's; the dot keeps
// them apart from stores, as no agent has one in its name. Agents of one name may share
// the directory of their position files, and the home directory: these count only where
// a channel on disk names no checkpointDir, or nothing else is named.
func agentPlaces(a *topologies.Agent, home string) (own, links, shared []place) {
	inHome := filepath.Join(home, ".flume", "sluice")
	nameless := false
	for _, c := range a.Channels {
		if c.Kind == nil || c.Kind.Name == "memory" || c.Kind.Name == "PseudoTxnMemoryChannel" {
			continue
		}
		dir := inHome
		if v, ok := c.Settings.Value("checkpointDir"); ok && v.Text != "" && c.Kind.Name == "file" {
			dir = underHome(v.Text, home)
			own = append(own, place{filepath.Join(dir, "sluice"), "in checkpointDir of channel " + c.Name})
		} else {
			nameless = true
		}
		links = append(links, place{dir: filepath.Join(dir, "sluice."+a.Name)})
	}
	if nameless || len(own) == 0 {
		shared = append(besidePositions(a, home), place{filepath.Join(inHome, a.Name), "in the home directory"})
	}
	return own, links, shared
}

func besidePositions(a *topologies.Agent, home string) (places []place) {
	for _, s := range a.Sources {
		if s.Kind != nil && strings.EqualFold(s.Kind.Name, "taildir") {
			if v, ok := s.Settings.Value("positionFile"); ok && v.Text != "" {
				places = append(places, place{filepath.Join(filepath.Dir(underHome(v.Text, home)), "sluice-"+a.Name), "beside positionFile of source " + s.Name})
			}
		}
	}
	return places
}

// same says whether both are one directory, by whatever path.
func (p place) same(other place) bool {
	one, err := os.Stat(p.dir)
	two, err2 := os.Stat(other.dir)
	return err == nil && err2 == nil && os.SameFile(one, two)
}

// underHome reads a leading ~ as Flume does.
func underHome(path, home string) string {
	if path == "~" || len(path) > 1 && path[:2] == "~/" {
		return filepath.Join(home, path[1:])
	}
	return path
}
