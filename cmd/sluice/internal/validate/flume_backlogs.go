package validate

import (
	"cmp"
	"context"
	"log/slog"
	"os"
	"slices"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/cmd/sluice/internal/differences"
	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/agentstore"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/load"
)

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
	if dir != "" && persistence.Exists(dir) {
		a = agent.IdentifiedIn(dir, a)
	}
	return differences.Notes(a, files)
}
