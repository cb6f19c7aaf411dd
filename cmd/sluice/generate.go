package main

import (
	_ "embed"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/monitoring"
)

//go:embed sluice.service
var systemdUnit string

func newGenerate() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "generate",
		Short: "Print files for running and monitoring sluice",
		Example: `  sluice generate systemd > /etc/systemd/system/sluice.service
  sluice generate alerts > sluice-alerts.yml`,
	}
	cmd.AddCommand(&cobra.Command{
		Use:   "alerts",
		Short: "Print Prometheus alerting rules",
		Long: `Prints a Prometheus rule file for sluice's metrics. Each alert has a severity, a summary and a
runbook line. Scrape each cluster as one job. The thresholds are starting points.`,
		Example: `  sluice generate alerts
  sluice generate alerts > /etc/prometheus/sluice-alerts.yml`,
		Args: cobra.NoArgs,
		RunE: printGenerated(monitoring.Alerts),
	}, &cobra.Command{
		Use:   "grafana",
		Short: "Print a Grafana dashboard",
		Long: `Prints a Grafana dashboard as JSON, to import or to provision: health, agents, topics and
consumer groups, nodes and actors. It needs a Prometheus that scrapes each cluster as one job.`,
		Example: `  sluice generate grafana
  sluice generate grafana > sluice-dashboard.json`,
		Args: cobra.NoArgs,
		RunE: printGenerated(monitoring.Dashboard),
	})
	cmd.AddCommand(&cobra.Command{
		Use:   "systemd",
		Short: "Print a hardened systemd unit",
		Long: `Prints a systemd unit that runs a node under its own user, with write access to its data
directory only. The comment at the top of the unit explains how to install it.`,
		Example: `  sluice generate systemd
  sluice generate systemd > /etc/systemd/system/sluice.service`,
		Args: cobra.NoArgs,
		RunE: printGenerated(func() ([]byte, error) { return []byte(systemdUnit), nil }),
	})
	cmd.AddCommand(newGenerateMan())
	return cmd
}

func printGenerated(generate func() ([]byte, error)) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, _ []string) error {
		text, err := generate()
		if err == nil {
			_, err = cmd.OutOrStdout().Write(text)
		}
		return err
	}
}
