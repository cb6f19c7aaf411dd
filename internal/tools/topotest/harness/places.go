package harness

import (
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/flume"
	"github.com/sluicehq/sluice/topologies/load"
)

// places maps the lines of the rewritten topology to those of the user's.
func (h *Harness) places(deployed admin.Definition) map[int]topologies.Pos {
	places := map[int]topologies.Pos{}
	file := deployed.Files[0]
	rewritten, _, err := load.Read([]flume.File{{Name: file.Name, Data: []byte(file.Text)}}, load.Options{})
	if err != nil || rewritten == nil {
		return places
	}
	for i := range rewritten.Agents {
		a := &rewritten.Agents[i]
		original, ok := h.Original.Agent(a.Name)
		if !ok {
			continue
		}
		places[a.Pos.Line] = original.Pos
		for category, components := range componentsOf(a) {
			for _, c := range components {
				for _, was := range componentsOf(original)[category] {
					if was.Name == c.Name {
						addPlaces(places, &c, &was)
					}
				}
			}
		}
	}
	return places
}

func addPlaces(places map[int]topologies.Pos, c, original *topologies.Component) {
	places[c.Pos.Line] = typePosition(original)
	for name, v := range c.Settings.Values() {
		places[v.Pos.Line] = typePosition(original)
		if was, ok := original.Settings.Value(name); ok && was.Pos.Line > 0 {
			places[v.Pos.Line] = was.Pos
		}
	}
}
