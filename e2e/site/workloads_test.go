package site

import (
	"fmt"
	"slices"
	"strings"
)

// selection names the workloads of a run. The probes, the scans and the keys are part of each.
type selection []string

var allWorkloads = selection{
	"orders", "archive", "groups", "kcat", "table", "ordered", "typed", "fleet",
	"bulk", "relay", "standby", "branch", "cutover", "visitors", "tokens", "topics", "trickle", "iceberg", "probes",
}

// selectWorkloads takes "all", or names with commas. It adds the workloads that those depend on.
func selectWorkloads(names string) (selection, error) {
	if names == "all" {
		return allWorkloads, nil
	}
	chosen := selection(strings.Split(names, ","))
	for _, name := range chosen {
		if !allWorkloads.has(name) {
			return nil, fmt.Errorf("no workload %q; there are %v", name, allWorkloads)
		}
	}
	if chosen.has("groups") || chosen.has("standby") {
		chosen = append(chosen, "orders")
	}
	return chosen, nil
}

func (c selection) has(name string) bool { return slices.Contains(c, name) }

// fit overrides the seed, so that each chosen workload runs.
func (c selection) fit(l *layout) {
	l.schemas, l.hosts, l.standby = c.has("typed"), c.has("fleet"), c.has("standby")
	l.tier = l.tier || c.has("archive")
}

// starter starts a workload if it is wanted.
type starter struct {
	wanted bool
	start  func(*site) workload
}

func startWanted(s *site, starters []starter) (all []workload) {
	for _, w := range starters {
		if w.wanted {
			all = append(all, w.start(s))
		}
	}
	return all
}

// startClients starts the workloads that leave nothing running when their load ends.
func startClients(s *site, chosen selection) []workload {
	all := []workload{kafkaServices(s)}
	if chosen.has("orders") {
		orders := startOrders(s, "orders")
		all = append(all, orders.workload())
		if chosen.has("groups") {
			all = append(all, startShareGroup(s, orders), startCopier(s, oldProtocols), startCopier(s, newProtocols))
		}
	}
	return append(all, startWanted(s, []starter{
		{chosen.has("kcat"), startKcatJobs},
		{chosen.has("table"), startTable},
		{chosen.has("ordered"), startOrdered},
		{chosen.has("bulk"), startBulk},
		{chosen.has("visitors"), startVisitors},
		{chosen.has("tokens"), startTokenJobs},
		{chosen.has("visitors"), startStreamsVisitors},
		{chosen.has("cutover"), startCutover},
		{chosen.has("topics"), topicChanges},
		{s.layout.hosts, startElastic},
		{chosen.has("archive") && s.layout.tier, startArchive},
	})...)
}

// startPipelines starts those whose agents, hosts and links are part of an idle site.
func startPipelines(s *site, chosen selection) []workload {
	return startWanted(s, []starter{
		{chosen.has("relay"), startRelay},
		{chosen.has("trickle"), startTrickle},
		{chosen.has("iceberg"), startWarehouse},
		{chosen.has("branch"), startBranch},
		{chosen.has("ordered"), startIndex},
		{s.layout.schemas, startTyped},
		{s.layout.hosts, startFleet},
		{s.layout.standby, startStandby},
	})
}
