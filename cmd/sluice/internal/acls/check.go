package acls

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/nodeflags"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/runtime/admin"
)

func newCheck() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "check PRINCIPAL OPERATION",
		Short: "Say whether a request would be allowed, and which rule decides it",
		Long: "Asks a node, through its admin API, how it would decide a request. Exits with 0 if the request\n" +
			"is allowed and with 1 if it is denied.\n\n" + argumentsHelp,
		Example: `  sluice acl check alice write --topic orders
  sluice acl check alice read --group billing --host 10.0.0.7 -o json`,
		Args: cobra.ExactArgs(2),
	}
	client, form, named := nodeflags.WithServer(cmd), cli.WithOutput(cmd), WithResources(cmd.Flags())
	host := cmd.Flags().String("host", "127.0.0.1", "the client's IP address")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		asked, err := question(named, args, *host)
		if err != nil {
			return &cli.UsageError{Err: err}
		}
		c, err := client()
		if err != nil {
			return err
		}
		d, err := c.CheckACL(cmd.Context(), admin.ACLQuery{
			Principal: asked.Principal, Host: asked.Host, Operation: asked.Operation.String(), Type: asked.Type.String(), Name: asked.Name,
		})
		if err != nil {
			return err
		}
		err = cli.Report(cmd.OutOrStdout(), *form, d, "%s\n", terminal.Escape(verdict(asked, d)))
		if err == nil && !d.Allowed {
			return &cli.ExitError{Code: cli.ExitFailed}
		}
		return err
	}
	return cmd
}

func question(named *ResourceFlags, args []string, host string) (Rule, error) {
	resources, err := named.Resources(kmsg.ACLResourcePatternTypeLiteral)
	if err != nil {
		return Rule{}, err
	}
	if len(resources) != 1 {
		return Rule{}, errors.New("name one resource with --topic, --group, --transactional-id or --cluster")
	}
	ops, err := ParseOperations(args[1:])
	if err != nil {
		return Rule{}, err
	}
	if ops[0] == kmsg.ACLOperationAll {
		return Rule{}, errors.New("no request needs the operation all; check one operation, such as read or write")
	}
	if _, err := netip.ParseAddr(host); err != nil {
		return Rule{}, fmt.Errorf("--host %s is not an IP address", host)
	}
	return Rule{resources[0], Entry{Principal: Principal(args[0]), Host: host, Operation: ops[0]}}, CheckOperation(resources[0].Type, ops[0])
}

func verdict(asked Rule, d admin.ACLDecision) string {
	word := "denied"
	if d.Allowed {
		word = "allowed"
	}
	switch d.Reason {
	case "acl":
		return fmt.Sprintf("%s by the ACL: %s", word, ruleOf(d.ACL))
	case "super-user":
		return fmt.Sprintf("%s: %s is in super.users", word, asked.Principal)
	case "no-authorizer":
		return word + ": this node checks no ACLs; start it with --acls"
	case "no-acl-on-resource":
		return fmt.Sprintf("%s: %s has no ACLs, and allow.everyone.if.no.acl.found is %t", word, asked.describe(), d.Allowed)
	case "no-matching-acl":
		return fmt.Sprintf("%s: %s has ACLs, but none allows %s to %s from %s", word, asked.describe(), asked.Principal, Word(asked.Operation), asked.Host)
	}
	return word + ": " + d.Reason
}

// ruleOf reads the node's answer. A constant that this version does not know shows as unknown.
func ruleOf(a *admin.ACL) (r Rule) {
	if a == nil {
		return r
	}
	r.Name, r.Principal, r.Host = a.Name, a.Principal, a.Host
	r.Type, _ = kmsg.ParseACLResourceType(a.Type)
	r.Pattern, _ = kmsg.ParseACLResourcePatternType(a.Pattern)
	r.Operation, _ = kmsg.ParseACLOperation(a.Operation)
	r.Permission, _ = kmsg.ParseACLPermissionType(a.Permission)
	return r
}
