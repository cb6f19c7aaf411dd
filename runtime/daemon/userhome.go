package daemon

import (
	"path/filepath"
	"strings"

	"github.com/sluicehq/sluice/topologies"
)

// addUserHome puts TAILDIR's default position file below -Duser.home, where Flume keeps it.
func addUserHome(t *topologies.Topology, properties map[string]string) {
	const name = "positionFile"
	home := properties["user.home"]
	if home == "" {
		return
	}
	for _, a := range t.Agents {
		for i := range a.Sources {
			c := &a.Sources[i]
			if c.Kind == nil || c.Settings.Has(name) {
				continue
			}
			if p, ok := c.Kind.Property(name); ok && strings.HasPrefix(p.Default, "~/") {
				values, at := c.Settings.Values(), topologies.Pos{File: "-Duser.home"}
				values[name] = topologies.Value{Text: filepath.Join(home, p.Default[2:]), Pos: at, Key: at}
				c.Settings = topologies.NewSettings(c.Kind, c.Settings.Name(), values)
			}
		}
	}
}
