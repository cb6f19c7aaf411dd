package flume

import (
	"slices"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// refusedByFlume are the codes of values for which a component's configure fails
// in Flume, so that the component is dropped.
var refusedByFlume = []string{"SL0301", "SL0302", "SL0303", "SL0305", "SL0306", "SL0307"}

// values drops a component with a value that it cannot have, in the modes that
// do as Flume does. Otherwise values are judged together with those of other
// forms of files.
func (b *builder) values(c *component, category kinds.Category, built *topologies.Component) bool {
	if !b.o.Lenient {
		return true
	}
	ok := true
	for _, f := range topologies.ValidateComponent(category, built) {
		if f.Severity == topologies.Error && slices.Contains(refusedByFlume, f.Code) {
			b.fault(b.a.name, f.Code, topologies.Warning, span{f.Pos, f.End}, f.Message, f.Hint, "drop this "+singular[c.word]+", as sluice does now")
			ok = false
		}
	}
	return ok
}
