// Package diagnostics holds what sluice debug bundle needs beyond a node's status: its
// settings, its topologies' files and its recent log, without secrets or events.
package diagnostics

import (
	"errors"
	"maps"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/configs"
)

const mask = "***"

// Node is what a daemon knows and its admin API otherwise does not.
type Node struct {
	Log      Log
	Settings NodeSettings
}

// NodeSettings are what a node was started with, and on what.
type NodeSettings struct {
	Settings      []config.Origin   `json:"settings"`
	BrokerConfigs map[string]string `json:"brokerConfigs"`
	Build         Build             `json:"build"`
}

// Build describes the running binary and its machine.
type Build struct {
	Version  string            `json:"version"`
	Go       string            `json:"go"`
	Platform string            `json:"platform"`
	CPUs     int               `json:"cpus"`
	Revision string            `json:"revision,omitempty"`
	Modules  map[string]string `json:"modules"`
}

// Describe masks the secrets in brokerConfigs. config.Read has done so for origins.
func Describe(version string, origins []config.Origin, brokerConfigs map[string]string) NodeSettings {
	s := NodeSettings{Settings: origins, BrokerConfigs: maskValues(brokerConfigs)}
	for name := range brokerConfigs {
		if c, known := configs.Broker.Find(name); known && c.Sensitive {
			s.BrokerConfigs[name] = mask
		}
	}
	s.Build = Build{Version: version, Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH, CPUs: runtime.NumCPU(), Modules: map[string]string{}}
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, m := range info.Deps {
			s.Build.Modules[m.Path] = m.Version
		}
		for _, setting := range info.Settings {
			if setting.Key == "vcs.revision" {
				s.Build.Revision = setting.Value
			}
		}
	}
	return s
}

func maskValues(values map[string]string) map[string]string {
	masked := make(map[string]string, len(values))
	for name, value := range values {
		masked[name] = topologies.Value{Text: value}.Shown()
		if topologies.IsSecret(name) {
			masked[name] = mask
		}
	}
	return masked
}

// Definitions are those of the deployed topologies, without the secrets in their files and properties.
func Definitions(deployments *deploy.Deployments) ([]deploy.Definition, error) {
	masked := []deploy.Definition{}
	for _, deployed := range deployments.List() {
		d, _, err := deployments.Definition(deployed.Name, 0)
		if errors.Is(err, deploy.ErrNotFound) { // undeployed meanwhile
			continue
		}
		if err != nil {
			return nil, err
		}
		m := deploy.Definition{Name: deployed.Name, Agent: d.Agent, Lenient: d.Lenient, Compat: d.Compat, Properties: maskValues(d.Properties)}
		for _, f := range d.Files {
			m.Files = append(m.Files, deploy.File{Name: topologies.Redact(f.Name), Text: topologies.MaskFile(f.Text)})
		}
		masked = append(masked, m)
	}
	return masked, nil
}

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
