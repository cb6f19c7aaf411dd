// Package validate loads configuration files without running them and reports their errors.
package validate

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/differences"
	"github.com/sluicehq/sluice/cmd/sluice/internal/remoteconf"
	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/runtime/agentstore"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/flume"
	"github.com/sluicehq/sluice/topologies/javaclass"
	"github.com/sluicehq/sluice/topologies/load"
)

// Flags are the flags of sluice validate.
type Flags struct {
	Agent                    string
	Remote                   remoteconf.Location // without files and URIs
	Compat, Strict, Commands bool
	AsFlume, Data            string
	Connect                  bool
	ConnectTimeout           time.Duration
	Java                     javaclass.Settings
}

func AsFlume(w io.Writer, form string, base deploy.Definition, f *Flags) error {
	d, err := deploy.ReadDefinition(base, f.AsFlume)
	if err != nil {
		return &cli.ExitError{Code: cli.ExitConfig, Err: err}
	}
	lines := flume.AsFlume(d.Inputs(f.Commands))
	return cli.Report(w, form, lines, "%s\n", strings.Join(lines, "\n"))
}

// Result is what there is to say about one file.
type Result struct {
	File    string             `json:"file"`
	Agents  []string           `json:"agents"` // that would run
	Faults  []topologies.Fault `json:"faults"`
	Targets []Target           `json:"targets,omitzero"` // nil without --connect
	Def     deploy.Definition  `json:"-"`

	server *config.ServerProperties // nil for a topology
}

func Files(ctx context.Context, w io.Writer, form string, base deploy.Definition, f *Flags, paths []string) error {
	bad, unreachable := false, false
	results := []Result{}
	if f.Remote.ZooKeeper != "" {
		paths = []string{""}
	}
	for _, path := range paths {
		if config.IsServerProperties(path) {
			report, err := ServerProperties(path, base.Properties)
			if err != nil {
				return err
			}
			errors, warnings, _ := cli.CountFaults(report.Faults)
			bad = bad || errors > 0 || f.Strict && warnings > 0
			results = append(results, Result{File: path, Agents: []string{}, Faults: append([]topologies.Fault{}, report.Faults...), server: report})
			continue
		}
		location := f.Remote
		if location.Files = []string{path}; remoteconf.IsHTTP(path) {
			location.URIs = location.Files
		}
		d, err := location.Read(ctx, base)
		if err != nil {
			return err
		}
		v := Result{File: d.Paths[0], Agents: []string{}, Faults: []topologies.Fault{}, Def: d}
		t, faults := Loader(f.Commands, f.Java)(d)
		v.Faults = append(v.Faults, faults...)
		if t != nil {
			v.Faults = append(v.Faults, machineNotes(t)...)
			v.Faults = append(v.Faults, flumeBacklogs(ctx, t, d, location.URIs, f.Data)...)
			topologies.SortFaults(v.Faults)
			for _, a := range t.Agents {
				if !topologies.Failed(faults, a.Name) {
					v.Agents = append(v.Agents, a.Name)
				}
			}
		}
		if f.Connect {
			v.Targets = connect(ctx, t, v.Agents, f.ConnectTimeout)
			if err := ctx.Err(); err != nil {
				return err
			}
			for _, target := range v.Targets {
				if !target.OK {
					v.Faults, unreachable = append(v.Faults, target.fault()), true
				}
			}
			topologies.SortFaults(v.Faults)
		}
		errors, warnings, _ := cli.CountFaults(faults)
		nothing := len(v.Agents) == 0 && (t == nil || len(t.Topics)+len(t.Schemas) == 0)
		bad = bad || errors > 0 || nothing || f.Strict && warnings > 0
		results = append(results, v)
	}
	if err := Write(w, form, results); err != nil {
		return err
	}
	if bad {
		return &cli.ExitError{Code: cli.ExitConfig, Err: nil}
	}
	if unreachable {
		return &cli.ExitError{Code: cli.ExitUnreachable, Err: nil}
	}
	return nil
}

func Write(w io.Writer, form string, results []Result) error {
	switch form {
	case "json":
		return cli.WriteJSON(w, results)
	case "github":
		for _, v := range results {
			for _, f := range v.Faults {
				_, _ = fmt.Fprintln(w, githubLine(f))
			}
		}
		return nil
	}
	for _, v := range results {
		source, runs := v.Def.Source, v.Agents
		if v.server != nil {
			if source = v.server.Source; v.server.Err() == nil {
				runs = []string{"a Kafka node"}
			}
		}
		if len(v.Faults) > 0 {
			if err := topologies.RenderFaults(w, v.Faults, source); err != nil {
				return err
			}
			_, _ = fmt.Fprintln(w)
		}
		if v.Targets != nil {
			writeTargets(w, v)
		}
		errors, warnings, notes := cli.CountFaults(v.Faults)
		_, _ = fmt.Fprintf(w, "%s: %s, %s, %s; would run: %s\n", v.File, plural.Count(errors, "error"), plural.Count(warnings, "warning"),
			plural.Count(notes, "note"), cli.OrDash(strings.Join(runs, ", ")))
	}
	return nil
}

// githubLine is a fault as a GitHub workflow shows it beside the line.
func githubLine(f topologies.Fault) string {
	level := map[topologies.Severity]string{topologies.Error: "error", topologies.Warning: "warning", topologies.Note: "notice"}[f.Severity]
	text := f.Message
	if f.Hint != "" {
		text += "; " + f.Hint
	}
	if f.Flume != "" {
		text += " (Flume would " + f.Flume + ")"
	}
	property := strings.NewReplacer("%", "%25", "\r", "%0D", "\n", "%0A", ":", "%3A", ",", "%2C")
	message := strings.NewReplacer("%", "%25", "\r", "%0D", "\n", "%0A")
	return fmt.Sprintf("::%s file=%s,line=%d,col=%d,title=%s::%s", level, property.Replace(f.Pos.File), max(f.Pos.Line, 1),
		max(f.Pos.Column, 1), f.Code, message.Replace(text))
}

// ServerProperties validates a Kafka node's file as sluice serve would in this environment.
func ServerProperties(path string, properties map[string]string) (*config.ServerProperties, error) {
	report, err := daemon.CheckServerProperties(config.Input{Environ: os.Environ(), Flags: map[string]string{"server-properties": path}, Properties: properties})
	if err != nil {
		return nil, &cli.ExitError{Code: cli.ExitConfig, Err: err}
	}
	return report, nil
}

// flumeBacklogs warns of events in Flume's files that the store lacks, and of the store's
// place, and notes the differences from Flume, which depend on the store too.
// Without data it looks for the store as sluice agent does.
func flumeBacklogs(ctx context.Context, t *topologies.Topology, def deploy.Definition, uris []string, data string) (faults []topologies.Fault) {
	home, _ := os.UserHomeDir()
	variable := config.Variable("data")
	environment := []config.Origin{{Name: "data", Value: os.Getenv(variable), From: variable}}
	names := slices.Clone(t.Origin.OtherAgents)
	for _, a := range t.Agents {
		names = append(names, a.Name)
	}
	for i := range t.Agents {
		a, dir := &t.Agents[i], ""
		store, err := agentstore.Find(ctx, agentstore.Request{
			Agent: a, OtherAgents: slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == a.Name }),
			Definition: def, URIs: uris, Home: home, Data: storedir.Follow(cmp.Or(data, os.Getenv(variable))),
			DataOfImage: data == "" && config.IsImageData(environment), AccountHome: agentstore.AccountHome(), MachineDir: storedir.MachineDir,
			DryRun: true, Log: slog.New(slog.DiscardHandler),
		})
		if err == nil {
			dir = store.Dir
			faults = append(faults, store.Warnings...)
		} else { // only a note, since the file may be meant for another machine or for sluice serve
			faults = append(faults, topologies.Fault{
				Code: "SL0553", Severity: topologies.Note, Agent: a.Name, Pos: a.Pos,
				Message: "on this machine, sluice agent cannot choose the store of " + a.Name + " and would not start",
				Hint:    "sluice agent --dryrun says why, and names the choices",
			})
		}
		faults = append(faults, agent.FlumeBacklogs(a, dir)...)
		faults = append(faults, differenceNotes(a, def, dir)...)
	}
	return faults
}

// differenceNotes names what Flume would do differently with an agent, whose store is or will be in dir.
func differenceNotes(a *topologies.Agent, def deploy.Definition, dir string) []topologies.Fault {
	files, _ := def.Inputs(false)
	if load.IsYAML(files[0].Name) { // Flume has never run it
		return nil
	}
	if dir != "" && storedir.Exists(dir) {
		a = agent.IdentifiedIn(dir, a)
	}
	return differences.Notes(a, files)
}
