package site

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// keepStaleStops restarts the nodes in turn. It returns what puts the marker of a node's stop back
// into the tier, as a copy without deletions would have it.
func (d *disasters) keepStaleStops() (putBack func(*node) error) {
	d.note("  restart the nodes in turn, and keep their stop markers")
	markers := map[*node]map[string][]byte{}
	for _, n := range d.cluster.all() {
		n.stop()
		paths, err := filepath.Glob(fmt.Sprintf("%s/*/status/stopped-%d", d.path("tier"), n.Number))
		if len(paths) == 0 {
			err = errors.New("there is none")
		}
		d.must("find a stop marker", err)
		markers[n] = map[string][]byte{}
		for _, path := range paths {
			markers[n][path], err = os.ReadFile(path)
			d.must("read a stop marker", ignorePurged(err))
		}
		d.cluster.start(d.current, n)
		awaitHealthy(d.cluster)
	}
	return func(n *node) (err error) {
		for path, content := range markers[n] {
			err = errors.Join(err, ignorePurged(os.WriteFile(path, content, 0o600)))
		}
		return err
	}
}

// ignorePurged allows for the directory of an earlier generation, which goes after a take-over.
func ignorePurged(err error) error {
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}
