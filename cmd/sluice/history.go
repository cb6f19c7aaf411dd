package main

import (
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/runtime/admin"
)

func newTopologyHistory() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "history NAME",
		Short: "List the last versions of a topology",
		Long: `Lists the last ten versions of a topology that were deployed, the oldest first,
with who deployed them and when. It is the cluster that keeps them, so any node answers.`,
		Example: `  sluice topology history shop
  sluice topology history shop -o json`,
		Args: cobra.ExactArgs(1),
	}
	form, client := cli.WithOutput(cmd), cli.WithServer(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c, err := client()
		if err != nil {
			return err
		}
		versions, err := c.History(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		if *form == "json" {
			return cli.WriteJSON(cmd.OutOrStdout(), versions)
		}
		var rows [][]string
		for _, v := range versions {
			what := "deployed"
			if v.Gone {
				what = "undeployed"
			}
			if v.Back > 0 {
				what = "back to " + strconv.Itoa(v.Back)
			}
			rows = append(rows, []string{strconv.Itoa(v.Version), what, cli.Ago(v.At), cli.OrDash(v.By), cli.OrDash(strings.Join(v.Agents, ","))})
		}
		return cli.Table(cmd.OutOrStdout(), "VERSION WHAT SINCE NODE AGENTS", rows)
	}
	return cmd
}

func newTopologyRollback() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rollback NAME",
		Short: "Deploy an earlier version of a topology anew",
		Long: `Deploys an earlier version of a topology anew, as its newest one. Without --to it
is the one before. What the topology's channels hold stays where it is.`,
		Example: `  sluice topology rollback shop
  sluice topology rollback shop --to 3`,
		Args: cobra.ExactArgs(1),
	}
	form, client := cli.WithOutput(cmd), cli.WithServer(cmd)
	to := cmd.Flags().Int("to", 0, "the version to go back to; 0 is the one before")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c, err := client()
		if err != nil {
			return err
		}
		v, err := c.Rollback(cmd.Context(), admin.Back{Name: args[0], Version: *to})
		if err != nil {
			return err
		}
		o := cli.Outcomes(cmd, *form)
		o.Did(map[string]any{"name": args[0], "version": v.Version}, "%s is at version %d", args[0], v.Version)
		return o.End()
	}
	return cmd
}
