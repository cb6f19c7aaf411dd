// Package diagnostics holds what sluice debug bundle needs beyond a node's status: its
// settings, its topologies' files and its recent log, without secrets or events.
package diagnostics

import (
	"errors"
	"runtime"
	"runtime/debug"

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
