package clusterstate

import "github.com/sluicehq/sluice/runtime/admin"

// relatedTopics are the names of topics that a filter finds through those who use them.
type relatedTopics struct {
	topics   map[string]bool
	ofAgents map[string]bool // those of them whose groups are listed too
}

func (s *Snapshot) related(q admin.OverviewQuery, matches func(string) bool) relatedTopics {
	if !q.Related || q.Filter == "" {
		return relatedTopics{}
	}
	r := relatedTopics{topics: map[string]bool{}, ofAgents: map[string]bool{}}
	for i := range s.Groups {
		if g := &s.Groups[i]; matches(g.Name) {
			for _, name := range g.Topics {
				r.topics[name] = true
			}
		}
	}
	for _, a := range s.Agents {
		for i := range a.Components {
			if c := &a.Components[i]; matches(a.Name) || matches(c.Name) {
				for _, name := range s.topicsOf(c) {
					r.topics[name], r.ofAgents[name] = true, true
				}
			}
		}
	}
	return r
}
