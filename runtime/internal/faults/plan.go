package faults

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// plan checks a fault against the cluster. It returns the fault with its defaults and with
// nodes by name, and the nodes to inject it into.
func plan(f chaos.Fault, peers *peerhttp.Network) (chaos.Fault, []peerhttp.Member, error) {
	f, err := withNames(f.WithDefaults(), peers)
	if err != nil {
		return f, nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	members := peers.Members()
	all := namesOf(members)
	if f.Kind.TargetsNetwork() && len(members) == 1 {
		return f, nil, fmt.Errorf("%w: %s acts on the messages between nodes, and %s is the only node; use it on a cluster", ErrInvalid, f.Kind, all[0])
	}
	if len(f.Groups) == 1 {
		rest := slices.DeleteFunc(slices.Clone(all), func(name string) bool { return slices.Contains(f.Groups[0], name) })
		if len(rest) == 0 {
			return f, nil, fmt.Errorf("%w: the group holds every node, so nothing would be cut; leave one out", ErrInvalid)
		}
		f.Groups = append(f.Groups, rest)
	}
	targets := slices.Concat(f.Nodes, slices.Concat(f.Groups...))
	switch {
	case len(targets) > 0:
	case f.Kind.TargetsActor() || f.Kind.TargetsNetwork():
		targets = all
	case len(members) == 1:
		f.Nodes, targets = all, all
	default:
		return f, nil, fmt.Errorf("%w: %s needs a node; name one or more of %s", ErrInvalid, f.Kind, strings.Join(all, ", "))
	}
	if len(f.From) == 1 && slices.Equal(f.From, f.Nodes) {
		return f, nil, fmt.Errorf("%w: %s sends no messages to itself; name another sender", ErrInvalid, f.From[0])
	}
	return f, slices.DeleteFunc(members, func(m peerhttp.Member) bool { return !slices.Contains(targets, m.Name) }), nil
}

// withNames validates f, and replaces the ids of nodes by their names.
func withNames(f chaos.Fault, peers *peerhttp.Network) (chaos.Fault, error) {
	if err := f.Validate(); err != nil {
		return f, err
	}
	f.Groups = slices.Clone(f.Groups)
	lists := []*[]string{&f.Nodes, &f.From}
	for i := range f.Groups {
		lists = append(lists, &f.Groups[i])
	}
	for _, list := range lists {
		*list = slices.Clone(*list)
		for i, name := range *list {
			m, err := peers.Find(name)
			if err != nil {
				return f, err
			}
			(*list)[i] = m.Name
		}
	}
	return f, f.Validate() // a node may have been given by both
}

func namesOf(members []peerhttp.Member) []string {
	names := make([]string, len(members))
	for i, m := range members {
		names[i] = m.Name
	}
	return names
}
