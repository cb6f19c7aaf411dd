package adminserver

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/actors/agent"
)

var javaCounter = desc("sluice_java_counter", "What a Java plugin counts itself, by its group and name in Flume's monitoring. It starts again with its JVM.",
	append(onPart[:4:4], "group", "name")...)

func (m meter) java(on []string, groups map[string]map[string]string) {
	for group, values := range groups {
		for name, text := range values {
			if value, err := strconv.ParseFloat(text, 64); err == nil {
				m.gauge(javaCounter, value, append(slices.Clip(on), group, name)...)
			}
		}
	}
}

// withJavaCounters adds what the Java plugins of a count themselves to its components.
func withJavaCounters(all []flumeComponent, a agent.Status) []flumeComponent {
	add := func(groups map[string]map[string]string) {
		for _, group := range slices.Sorted(maps.Keys(groups)) {
			i := slices.IndexFunc(all, func(c flumeComponent) bool { return c.key() == group })
			if i < 0 {
				i, all = len(all), append(all, flumeComponent{name: group})
				if category, name, ok := strings.Cut(group, "."); ok && category == strings.ToUpper(category) {
					all[i].category, all[i].name = category, name
				}
			}
			for _, name := range slices.Sorted(maps.Keys(groups[group])) {
				all[i].merge(flumeCount{name, groups[group][name]})
			}
		}
	}
	for _, s := range a.Sources {
		add(s.JavaCounters)
	}
	for _, c := range a.Channels {
		add(c.JavaCounters)
	}
	for _, k := range a.Sinks {
		add(k.JavaCounters)
	}
	return all
}

// merge adds a plugin's count. Where sluice counts the same, the larger number holds: a plugin
// need not count everything, and sluice does not see the failures that a plugin handles.
func (c *flumeComponent) merge(theirs flumeCount) {
	i := slices.IndexFunc(c.counts, func(n flumeCount) bool { return n.name == theirs.name })
	if i < 0 {
		c.counts = append(c.counts, theirs)
		return
	}
	ours, _ := strconv.ParseFloat(c.counts[i].text, 64)
	value, _ := strconv.ParseFloat(theirs.text, 64)
	// sluice's capacity is that of its buffer behind a Java channel.
	if value > ours || theirs.name == "ChannelCapacity" || theirs.name == "ChannelFillPercentage" {
		c.counts[i] = theirs
	}
}

// key is the name in Flume's JSON. A plugin's own group need not have a category.
func (c flumeComponent) key() string {
	if c.category == "" {
		return c.name
	}
	return c.category + "." + c.name
}
