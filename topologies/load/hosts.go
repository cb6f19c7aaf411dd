package load

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/flume"
)

// hostReference matches what only an edge host can resolve.
var hostReference = regexp.MustCompile(`\$\{(env:|file:|host:(name\}|label\.))`)

func (r *yamlReader) hostValue(reference string) (string, error) {
	name, fallback, hasFallback := strings.Cut(reference, ":-")
	label, isLabel := strings.CutPrefix(name, "label.")
	switch value, set := r.o.Host[name]; {
	case set:
		return value, nil
	case r.o.Host == nil || !isLabel:
		return "", errors.New("an agent with placement: hosts can use ${host:name} and ${host:label.KEY}, and no other agent can")
	case hasFallback:
		return fallback, nil
	}
	return "", fmt.Errorf("the host has no label %s; give it one, or write ${host:%s:-default}", label, name)
}

// hostCodes are the faults about commands and Java classes, which depend on the machine.
var hostCodes = []string{"SL0333", "SL0501", "SL0502", "SL0503", "SL0505"}

// LeaveToHosts drops the faults of edge agents that only their hosts can validate: those about
// commands and Java classes, and about values with references that the hosts resolve.
func LeaveToHosts(t *topologies.Topology, faults []topologies.Fault) []topologies.Fault {
	selectors, open := t.Selectors(), map[topologies.Pos]bool{}
	for name := range selectors {
		a, _ := t.Agent(name)
		for _, c := range slices.Concat(a.Sources, a.Channels, a.Sinks) {
			for _, v := range c.Settings.Values() {
				if hostReference.MatchString(v.Text) {
					open[v.Pos] = true
				}
			}
		}
	}
	return slices.DeleteFunc(faults, func(f topologies.Fault) bool {
		_, edge := selectors[f.Agent]
		return edge && (open[f.Pos] || slices.Contains(hostCodes, f.Code) || (f.Code == "SL0125" || f.Code == "SL0126") && javaClass.MatchString(f.Message))
	})
}

// javaClass tells a class that this machine lacks from a mistyped kind.
var javaClass = regexp.MustCompile(`\b(\w+\.)+[A-Z]\w*`)

// ExtractAgent returns a YAML file for each of files that defines a part of the agent. They hold
// nothing else: no other agent, no topic, no comment, and not its placement.
func ExtractAgent(files []flume.File, agent string) (texts []string, err error) {
	var definitions []*yaml.Node
	var compat *yaml.Node
	for _, f := range files {
		root, fault := ParseYAML(f.Name, f.Data)
		if fault != nil {
			return nil, errors.New(fault.String())
		}
		compat = cmp.Or(field(root, "compat"), compat)
		if definition := field(field(root, "agents"), agent); definition != nil {
			definitions = append(definitions, definition)
		}
	}
	room := yamlMax
	for _, definition := range definitions {
		root, agents, body := newMapping(), newMapping(), newMapping()
		if root.add("version", scalar("1"), nil); compat != nil {
			root.add("compat", bare(compat, &room), nil)
		}
		for _, section := range sections {
			if n := field(definition, section); n != nil {
				body.add(section, bare(n, &room), nil)
			}
		}
		if room < 0 {
			return nil, fmt.Errorf("agent %s is larger than %d MiB with its aliases written out", agent, yamlMax>>20)
		}
		agents.add(agent, body.node, nil)
		root.add("agents", agents.node, nil)
		text, err := yaml.Marshal(root.node)
		if err != nil {
			return nil, err
		}
		texts = append(texts, string(text))
	}
	return texts, nil
}

// field returns the value of a key in the mapping n, or nil.
func field(n *yaml.Node, key string) *yaml.Node {
	for i := 0; n != nil && i+1 < len(n.Content); i += 2 {
		if n.Content[i].Value == key {
			return cmp.Or(n.Content[i+1].Alias, n.Content[i+1])
		}
	}
	return nil
}

// bare copies n without comments, layout and aliases, while there is room for its bytes.
func bare(n *yaml.Node, room *int) *yaml.Node {
	n = cmp.Or(n.Alias, n)
	copied := &yaml.Node{Kind: n.Kind}
	if n.Kind == yaml.ScalarNode {
		copied = scalar(n.Value)
	}
	if *room -= 8 + len(n.Value); *room >= 0 {
		for _, child := range n.Content {
			copied.Content = append(copied.Content, bare(child, room))
		}
	}
	return copied
}
