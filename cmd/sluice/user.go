package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/cmd/sluice/internal/users"
)

func newUser() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "user",
		Short: "Create, list and delete users, and change their passwords",
		Example: `  sluice user create alice
  sluice user list`,
	}
	cmd.AddCommand(newUserCreate(), newUserPasswd(), newUserDelete(), newUserList())
	return cmd
}

func newUserCreate() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a user",
		Long: `Creates a user who can log in with SCRAM and PLAIN. The cluster stores a salted verifier,
never the password.

With --initial-users the user is added to a file instead of a running cluster. A cluster that is
started with sluice serve --initial-users FILE imports those users once.`,
		Example: `  sluice user create alice --generate
  sluice user create admin --password-file admin.pw --initial-users users.txt`,
		Args: cobra.ExactArgs(1),
	}
	broker, form, source := kafkaclient.WithBroker(cmd), cli.WithOutput(cmd), users.WithPassword(cmd)
	mechanisms := cmd.Flags().StringSlice("mechanism", []string{"SCRAM-SHA-256", "SCRAM-SHA-512"}, "SCRAM mechanisms to store a verifier for")
	iterations := cmd.Flags().Int32("iterations", users.MinIterations, fmt.Sprintf("PBKDF2 iterations, %d to %d", users.MinIterations, users.MaxIterations))
	file := cmd.Flags().String("initial-users", "", "add the user to this file, and contact no cluster")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		credentials, err := users.Credentials(*mechanisms, *iterations)
		if err != nil {
			return err
		}
		password, err := source.Read(cmd)
		if err != nil {
			return err
		}
		if cmd.Flags().Changed("initial-users") {
			return users.CreateInitial(cmd, *file, *form, args[0], credentials, password)
		}
		return users.Create(cmd, broker, *form, args[0], credentials, password)
	}
	return cmd
}

func newUserPasswd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "passwd NAME",
		Short: "Change a user's password",
		Long: `Changes a user's password, for every mechanism that the user has. The user's open
connections and delegation tokens end.`,
		Example: `  sluice user passwd alice
  sluice user passwd alice --generate -o json`,
		Args: cobra.ExactArgs(1),
	}
	broker, form, source := kafkaclient.WithBroker(cmd), cli.WithOutput(cmd), users.WithPassword(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		password, err := source.Read(cmd)
		if err != nil {
			return err
		}
		return users.Passwd(cmd, broker, *form, args[0], password)
	}
	return cmd
}

func newUserDelete() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "delete NAME...",
		Short: "Delete users",
		Long:  `Deletes users. Their open connections and delegation tokens end. Their ACLs and quotas stay.`,
		Example: `  sluice user delete alice --yes
  sluice user delete alice bob --yes -o json`,
		Args: cobra.MinimumNArgs(1),
	}
	broker, form := kafkaclient.WithBroker(cmd), cli.WithOutput(cmd)
	yes := cmd.Flags().Bool("yes", false, "confirm the deletion (required)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !*yes {
			return &cli.UsageError{Err: fmt.Errorf("user delete permanently removes the credentials of %s; confirm with --yes", strings.Join(args, ", "))}
		}
		return users.Delete(cmd, broker, *form, args)
	}
	return cmd
}

func newUserList() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List users with their mechanisms",
		Example: `  sluice user list
  sluice user list -o json`,
		Args: cobra.NoArgs,
	}
	broker, form := kafkaclient.WithBroker(cmd), cli.WithOutput(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return users.List(cmd, broker, *form) }
	return cmd
}
