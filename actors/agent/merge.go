package agent

import "github.com/sluicehq/sluice/actors/sink"

// TableMerge is the progress of a merge of a table's column.
type TableMerge = sink.TableMerge

// StartMerge has a sink merge the second columns of a column back into it. The merge goes on by itself.
func (g *Agent) StartMerge(sinkName, column string) (TableMerge, error) {
	ref, member := g.runningSink(sinkName)
	if member == nil {
		return TableMerge{}, ErrNoComponent
	}
	return ref.StartMerge(member, column)
}

// Merge returns a recent merge of a sink.
func (g *Agent) Merge(sinkName, id string) (TableMerge, bool) {
	if _, member := g.runningSink(sinkName); member != nil {
		return member.Merge(id)
	}
	return TableMerge{}, false
}

// runningSink returns a sink with its group, or nil.
func (g *Agent) runningSink(name string) (sink.Ref, *sink.Member) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, p := range g.sinks {
		for _, m := range p.spec.Members {
			if m.Name == name && !g.halted {
				return p.ref, m
			}
		}
	}
	return sink.Ref{}, nil
}
