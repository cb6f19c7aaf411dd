package fleetcmd

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/help"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/topologies"
)

// ParseLabels reads the values of --label.
func ParseLabels(pairs []string) (map[string]string, error) {
	labels := map[string]string{}
	for _, pair := range pairs {
		key, value, ok := strings.Cut(pair, "=")
		if _, twice := labels[key]; !ok || twice {
			return nil, fmt.Errorf("--label %q: want KEY=VALUE, and each key once", pair)
		}
		labels[key] = value
	}
	return labels, nil
}

func newToken() *cobra.Command {
	cmd := &cobra.Command{
		Use: "token", Short: "Create, list, expire and revoke the tokens with which hosts join",
		Example: "  sluice fleet token create --label role=web\n  sluice fleet token list",
	}
	cmd.AddCommand(newTokenCreate(), newTokenList(),
		newTokenEnd("expire", "Expire a token, so that no more hosts can join with it", "its hosts stay", (*admin.Client).ExpireJoinToken),
		newTokenEnd("revoke", "Expire a token, and disconnect the hosts that joined with it", "its hosts are cut off until they have a new one", (*admin.Client).RevokeJoinToken))
	return cmd
}

func newTokenCreate() *cobra.Command {
	var q admin.JoinTokenRequest
	var labels []string
	cmd := withSession(&cobra.Command{
		Use: "create", Short: "Print a new join token", Args: cobra.NoArgs,
		Long: `Prints a token for sluice agent --token-file. It is shown only once. Without --label, its hosts
choose their own labels, and so can get any edge agent's definition with its secrets.`,
		Example: "  sluice fleet token create --ttl 1h --max-hosts 1\n  sluice fleet token create --label role=web --label 'dc=*' --principal User:web",
	}, func(s session, _ []string) (err error) {
		if q.Labels, err = ParseLabels(labels); err != nil {
			return &cli.UsageError{Err: err}
		}
		t, err := s.client.CreateJoinToken(s.Context(), q)
		if err != nil {
			return err
		}
		s.PrintErrf("token %s; expires: %s\n", t.ID, expiry(t))
		if node, err := s.client.Status(s.Context()); err == nil && node.Addresses["fleet"] == "" {
			s.PrintErrf("warning: node %s has no --fleet port; hosts can join only at a node that has one\n", node.Node)
		}
		return cli.Report(s.OutOrStdout(), s.form, t, "%s\n", t.Token)
	})
	l := cmd.Flags()
	l.StringVar(&q.TTL, "ttl", "24h", "how long hosts can join with the token; 0: no limit")
	help.SetType(l, "ttl", "duration")
	l.IntVar(&q.MaxHosts, "max-hosts", 0, "how many hosts can join with it (default: any number)")
	l.StringSliceVar(&labels, "label", nil, "label of the token's hosts, as KEY=VALUE, or KEY=* for a value of their choice; they can have no other labels")
	l.BoolVar(&q.Ephemeral, "ephemeral", false, "for autoscaled hosts: they deliver all their events when they are stopped, and are removed after 15 minutes without a report")
	l.StringVar(&q.Principal, "principal", "", "principal of the token's hosts, for ACLs and quotas (default: User:host-NAME)")
	return cmd
}

func expiry(t admin.JoinToken) string {
	if t.Expires.IsZero() {
		return "never"
	}
	return t.Expires.UTC().Format(time.RFC3339)
}

func newTokenList() *cobra.Command {
	return withSession(&cobra.Command{
		Use: "list", Short: "List the tokens, without their secrets", Args: cobra.NoArgs,
		Example: "  sluice fleet token list\n  sluice fleet token list -o json",
	}, func(s session, _ []string) error {
		tokens, err := s.client.JoinTokens(s.Context())
		if err != nil {
			return err
		}
		var rows [][]string
		for _, t := range tokens {
			rows = append(rows, []string{t.ID, t.State, expiry(t), fmt.Sprint(t.Hosts), cli.OrDash(topologies.FormatLabels(t.Labels)), cli.OrDash(t.Principal), t.Author})
		}
		return cli.TableOrJSON(s.OutOrStdout(), s.form, tokens, "ID STATE EXPIRES HOSTS LABELS PRINCIPAL AUTHOR", rows)
	})
}

func newTokenEnd(verb, short, consequence string, end func(*admin.Client, context.Context, string) error) *cobra.Command {
	return withSession(&cobra.Command{
		Use: verb + " ID", Short: short, Args: cobra.ExactArgs(1),
		Example: fmt.Sprintf("  sluice fleet token %s k3vq7xma\n  sluice fleet token %[1]s k3vq7xma -o json", verb),
	}, func(s session, args []string) error {
		if err := end(s.client, s.Context(), args[0]); err != nil {
			return err
		}
		return cli.Did(s.Command, s.form, map[string]string{"state": verb + "d"}, "the token is %sd; %s", verb, consequence)
	})
}
