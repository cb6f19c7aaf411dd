package topologies

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/topologies/kinds"
)

const (
	placeHosts = "hosts"
	labelsMax  = 32 // of a host, and terms of a selector
)

var labelText = regexp.MustCompile(`^[A-Za-z0-9][\w.-]{0,62}$`)

// CheckLabels refuses labels that are unfit for a selector, a path or a topic's name.
func CheckLabels(labels map[string]string) error {
	if len(labels) > labelsMax {
		return fmt.Errorf("%d labels: the limit is %d", len(labels), labelsMax)
	}
	for key, value := range labels {
		if !labelText.MatchString(key) || !labelText.MatchString(value) {
			return fmt.Errorf("label %.140q: want KEY=VALUE, each 1 to 63 letters, digits and . _ -", key+"="+value)
		}
	}
	return nil
}

// FormatLabels returns "dc=ams,role=web".
func FormatLabels(labels map[string]string) string {
	var pairs []string
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		pairs = append(pairs, key+"="+labels[key])
	}
	return strings.Join(pairs, ",")
}

// Selector chooses the edge hosts for which all its terms hold: KEY=VALUE or KEY!=VALUE.
type Selector []string

// ParseSelector reads terms that are separated by commas. Without any it chooses all hosts.
func ParseSelector(text string) (s Selector, err error) {
	if strings.TrimSpace(text) == "" {
		return nil, nil
	}
	for term := range strings.SplitSeq(text, ",") {
		term = strings.TrimSpace(term)
		key, value, _ := strings.Cut(term, "=")
		if s = append(s, term); len(s) > labelsMax || !labelText.MatchString(strings.TrimSuffix(key, "!")) || !labelText.MatchString(value) {
			return nil, fmt.Errorf("selector %.140q: want up to %d terms such as role=web,dc!=ams", text, labelsMax)
		}
	}
	return s, nil
}

// Matches reports whether s chooses a host with these labels.
func (s Selector) Matches(labels map[string]string) bool {
	for _, term := range s {
		key, value, _ := strings.Cut(term, "=")
		if key, negated := strings.CutSuffix(key, "!"); (labels[key] == value) == negated {
			return false
		}
	}
	return true
}

// OnHosts returns the selector of an agent that runs on edge hosts, and not on nodes.
func (a *Agent) OnHosts() (selector string, ok bool) {
	word, selector, _ := strings.Cut(strings.TrimSpace(a.Placement.Text), " ")
	return strings.TrimSpace(selector), word == placeHosts
}

// Selectors returns those of the agents that run on edge hosts, by agent.
func (t *Topology) Selectors() (all map[string]string) {
	for i := range t.Agents {
		if selector, ok := t.Agents[i].OnHosts(); ok {
			if all == nil {
				all = map[string]string{}
			}
			all[t.Agents[i].Name] = selector
		}
	}
	return all
}

func (v *validator) onHosts(a *Agent, selector string) {
	if _, err := ParseSelector(selector); err != nil {
		v.atValue("SL0157", Error, a.Placement, "agent %q: %v", a.Name, err)
	}
	for _, c := range slices.Concat(a.Sources, a.Channels) {
		if c.Kind.Has(kinds.NeedsBroker) || c.Kind.Has(kinds.KafkaClient) && strings.Contains(c.Settings.String("kafka.bootstrap.servers"), "this-node:") {
			v.atValue("SL0157", Error, a.Placement, "%s needs a broker, and an edge host has none", c.Settings.Name()).
				Hint = "use a file channel; to read a topic, name the cluster's Kafka listeners"
		}
	}
}
