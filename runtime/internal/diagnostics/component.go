package diagnostics

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/topologies"
)

// componentLinesMax bounds the log lines of a ComponentDetails.
const componentLinesMax = 100

// ComponentDetails are the settings and the recent log of a source, channel or sink, without secrets.
type ComponentDetails struct {
	DefinedAt string             `json:"definedAt"`
	Settings  []ComponentSetting `json:"settings"`
	Log       []string           `json:"log"`
}

// ComponentSetting is a property as the component runs with it.
type ComponentSetting struct {
	Name    string `json:"name"`
	Value   string `json:"value"`
	Default bool   `json:"default,omitempty"`
}

// Component describes the component of a that "CATEGORY/NAME" names, if there is one.
func (n *Node) Component(a *topologies.Agent, component string) (ComponentDetails, bool) {
	category, name, _ := strings.Cut(component, "/")
	for _, c := range map[string][]topologies.Component{"source": a.Sources, "channel": a.Channels, "sink": a.Sinks}[category] {
		if c.Name == name {
			return ComponentDetails{topologies.Redact(c.Pos.String()), settingsOf(c), n.Log.about(a.Name, category, name)}, true
		}
	}
	return ComponentDetails{}, false
}

// settingsOf lists what the definition sets, and then the defaults.
func settingsOf(c topologies.Component) []ComponentSetting {
	list, values := []ComponentSetting{}, c.Settings.Values()
	for _, name := range slices.Sorted(maps.Keys(values)) {
		s := ComponentSetting{Name: name, Value: values[name].Shown()}
		if topologies.IsSecret(name) {
			s.Value = mask
		}
		list = append(list, s)
	}
	for _, p := range c.Kind.Properties {
		if p.Default != "" && c.Settings.Written(p.Name) == "" && !strings.ContainsAny(p.Name, "<*") {
			list = append(list, ComponentSetting{p.Name, c.Settings.String(p.Name), true})
		}
	}
	return list
}

// about returns the newest lines that name a component, oldest first. Its supervisor names it by its path.
func (l *Log) about(agent, category, name string) []string {
	ofAgent, named, byPath := hasAttr("agent", agent), hasAttr(category, name), hasAttr("actor", "agent/"+agent+"/"+category+"/"+name)
	lines := slices.DeleteFunc(l.Recent().Lines, func(line string) bool { return (!ofAgent(line) || !named(line)) && !byPath(line) })
	return lines[max(0, len(lines)-componentLinesMax):]
}

// hasAttr matches the lines in which slog's text handler has written an attribute.
func hasAttr(key, value string) func(line string) bool {
	plain, quoted := " "+key+"="+value, " "+key+"="+strconv.Quote(value)
	inner := plain + " "
	return func(line string) bool {
		return strings.Contains(line, inner) || strings.HasSuffix(line, plain) || strings.Contains(line, quoted)
	}
}
