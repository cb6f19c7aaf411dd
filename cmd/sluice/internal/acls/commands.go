package acls

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/text/textfile"
)

// Command is sluice acl.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "acl",
		Short: "Allow, deny, list and check what users may do",
		Example: `  sluice acl allow alice read --topic orders --group billing
  sluice acl check alice write --topic orders`,
	}
	cmd.AddCommand(
		newCreate(kmsg.ACLPermissionTypeAllow, "Allow a user operations on resources", `  sluice acl allow alice read --topic orders --group billing
  sluice acl allow shop write create --topic shop. --prefix --host 10.0.0.0/8`),
		newCreate(kmsg.ACLPermissionTypeDeny, "Deny a user operations, whatever other ACLs allow", `  sluice acl deny alice all --topic payroll
  sluice acl deny '*' write --topic '*' --host 10.9.0.7`),
		newList(), newDelete(), newCheck(), newImport(),
	)
	return cmd
}

const argumentsHelp = `PRINCIPAL is a user's name, User:NAME, or * for everyone. An OPERATION is read, write, create,
delete, alter, describe, describe-configs, alter-configs, cluster-action, idempotent-write or all.`

// selection is the flags with which allow, deny and delete name ACLs.
type selection struct {
	resources *ResourceFlags
	prefix    bool
	hosts     []string
}

func withSelection(cmd *cobra.Command, hostUsage string) *selection {
	s := &selection{resources: WithResources(cmd.Flags())}
	cmd.Flags().BoolVar(&s.prefix, "prefix", false, "the names are prefixes")
	cmd.Flags().StringArrayVar(&s.hosts, "host", nil, hostUsage)
	return s
}

// parse reads the flags, and the arguments PRINCIPAL OPERATION...
func (s *selection) parse(args []string) (resources []Resource, ops []kmsg.ACLOperation, err error) {
	if strings.TrimSpace(args[0]) == "" || slices.Contains(s.hosts, "") {
		return nil, nil, errors.New("the principal or a --host is empty")
	}
	pattern := kmsg.ACLResourcePatternTypeLiteral
	if s.prefix {
		pattern = kmsg.ACLResourcePatternTypePrefixed
	}
	if resources, err = s.resources.Resources(pattern); err != nil {
		return nil, nil, err
	}
	ops, err = ParseOperations(args[1:])
	return resources, ops, err
}

// rules returns the ACLs to create. It refuses those that could never match.
func (s *selection) rules(permission kmsg.ACLPermissionType, args []string) ([]Rule, error) {
	resources, ops, err := s.parse(args)
	if err != nil {
		return nil, err
	}
	if p := Principal(args[0]); !strings.HasPrefix(p, "User:") {
		return nil, fmt.Errorf("no client has the principal %s: its type must be User, as in User:NAME", p)
	}
	if len(resources) == 0 {
		return nil, errors.New("name a resource with --topic, --group, --transactional-id or --cluster")
	}
	rules := sorted(Combine(resources, Entry{Principal: Principal(args[0]), Permission: permission}, ops, or(s.hosts, "*")))
	for _, r := range rules {
		if err := errors.Join(CheckOperation(r.Type, r.Operation), checkHost(r.Host)); err != nil {
			return nil, err
		}
		if strings.Contains(r.Name, "*") && (r.Name != "*" || s.prefix) && r.Type == kmsg.ACLResourceTypeTopic {
			return nil, fmt.Errorf("--topic %s: a * means all topics only by itself; for a prefix write --topic PREFIX --prefix", r.Name)
		}
	}
	return rules, nil
}

func checkHost(host string) error {
	_, notAddress := netip.ParseAddr(host)
	_, notNetwork := netip.ParsePrefix(host)
	if host != "*" && notAddress != nil && notNetwork != nil {
		return fmt.Errorf("--host %s: ACLs match IP addresses, not names; give an address or a network such as 10.0.0.0/8", host)
	}
	return nil
}

// or returns list, or fallback if it is empty.
func or[T any](list []T, fallback T) []T {
	if len(list) == 0 {
		return []T{fallback}
	}
	return list
}

func newCreate(permission kmsg.ACLPermissionType, short, example string) *cobra.Command {
	cmd := &cobra.Command{
		Use: Word(permission) + " PRINCIPAL OPERATION...", Short: short, Example: example, Args: cobra.MinimumNArgs(2),
		Long: short + ".\n\n" + argumentsHelp + "\nA producer needs write on its topic. A consumer needs read on its topic and on its group.",
	}
	broker, form := kafkaclient.WithBroker(cmd), cli.WithOutput(cmd)
	selected := withSelection(cmd, "client address or CIDR network; repeatable (default: any)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		rules, err := selected.rules(permission, args)
		if err != nil {
			return &cli.UsageError{Err: err}
		}
		return create(cmd, broker, *form, rules)
	}
	return cmd
}

func create(cmd *cobra.Command, broker *kafkaclient.BrokerFlags, form string, rules []Rule) error {
	return broker.Requested(cmd, func(ctx context.Context, cl *kgo.Client) error {
		o := cli.Outcomes(cmd, form)
		err := Create(ctx, cl, rules, func(r Rule, refused error) {
			if refused != nil {
				o.Failed(refused)
				return
			}
			o.Did(r, "created: %s", r)
		})
		if err != nil {
			o.Failed(err)
		}
		return o.End()
	})
}

func newList() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list [PRINCIPAL]",
		Short: "List ACLs, or those that apply to a user or a resource",
		Example: `  sluice acl list
  sluice acl list alice --topic orders -o json`,
		Args: cobra.MaximumNArgs(1),
	}
	broker, form, named := kafkaclient.WithBroker(cmd), cli.WithOutput(cmd), WithResources(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		resources, err := named.Resources(kmsg.ACLResourcePatternTypeMatch)
		if err != nil {
			return &cli.UsageError{Err: err}
		}
		var filters []Rule
		for _, r := range or(resources, AnyResource) {
			filters = append(filters, Rule{r, AnyEntry})
		}
		return broker.Requested(cmd, func(ctx context.Context, cl *kgo.Client) error {
			rules, err := Describe(ctx, cl, filters)
			if err != nil {
				return err
			}
			if len(args) > 0 {
				rules = slices.DeleteFunc(rules, func(r Rule) bool { return r.Principal != Principal(args[0]) && r.Principal != "User:*" })
			}
			return printRules(cmd.OutOrStdout(), *form, rules)
		})
	}
	return cmd
}

func printRules(w io.Writer, form string, rules []Rule) error {
	var rows [][]string
	for _, r := range rules {
		rows = append(rows, []string{Word(r.Type), r.Name, Word(r.Pattern), Word(r.Permission), r.Principal, Word(r.Operation), r.Host})
	}
	return cli.TableOrJSON(w, form, rules, "TYPE NAME PATTERN PERMISSION PRINCIPAL OPERATION HOST", rows)
}

func newDelete() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "delete PRINCIPAL [OPERATION...]",
		Short: "Delete a user's ACLs",
		Long: "Deletes the allow and deny ACLs of PRINCIPAL: all of them, or those with the given operations,\n" +
			"resources and hosts. Without --yes it only lists them.\n\n" + argumentsHelp,
		Example: `  sluice acl delete alice read --topic orders --yes
  sluice acl delete alice`,
		Args: cobra.MinimumNArgs(1),
	}
	broker, form := kafkaclient.WithBroker(cmd), cli.WithOutput(cmd)
	selected := withSelection(cmd, "only ACLs for this host; repeatable")
	yes := cmd.Flags().Bool("yes", false, "confirm the deletion")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		resources, ops, err := selected.parse(args)
		if err != nil {
			return &cli.UsageError{Err: err}
		}
		who := Entry{Principal: Principal(args[0]), Permission: kmsg.ACLPermissionTypeAny}
		filters := Combine(or(resources, AnyResource), who, or(ops, kmsg.ACLOperationAny), or(selected.hosts, ""))
		return broker.Requested(cmd, func(ctx context.Context, cl *kgo.Client) error {
			find := Describe
			if *yes {
				find = Delete
			}
			rules, err := find(ctx, cl, filters)
			switch {
			case err == nil && len(rules) == 0:
				return fmt.Errorf("no ACL of %s matches; see sluice acl list, and add --prefix for a prefixed ACL", who.Principal)
			case err == nil && !*yes:
				return errors.Join(printRules(cmd.OutOrStdout(), *form, rules),
					&cli.UsageError{Err: fmt.Errorf("this would delete %s; confirm with --yes", plural.Count(len(rules), "ACL"))})
			}
			o := cli.Outcomes(cmd, *form)
			for _, r := range rules {
				o.Did(r, "deleted: %s", r)
			}
			return errors.Join(o.End(), err)
		})
	}
	return cmd
}

// importMax bounds the input of acl import, in bytes.
const importMax = 64 << 20

func newImport() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "import FILE",
		Short: "Create the ACLs that acl list -o json printed, also from Apache Kafka",
		Example: `  sluice acl import acls.json
  sluice acl import - --bootstrap-server node1:9092`,
		Args: cobra.ExactArgs(1),
	}
	broker, form := kafkaclient.WithBroker(cmd), cli.WithOutput(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		rules, err := readRules(cmd.InOrStdin(), args[0])
		if err != nil {
			return &cli.ExitError{Code: cli.ExitConfig, Err: err}
		}
		return create(cmd, broker, *form, rules)
	}
	return cmd
}

func readRules(in io.Reader, path string) ([]Rule, error) {
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		defer func() { _ = f.Close() }()
		in = f
	}
	text, err := textfile.ReadAll(in, path, importMax)
	if err != nil {
		return nil, err
	}
	var items []json.RawMessage
	if err := json.Unmarshal(text, &items); err != nil {
		return nil, fmt.Errorf("%s is not the output of sluice acl list -o json: %w", path, err)
	}
	rules := make([]Rule, len(items))
	for i, item := range items {
		r := &rules[i]
		if err = json.Unmarshal(item, r); err == nil && (r.Type == 0 || r.Name == "" || r.Pattern == 0 || r.Principal == "" || r.Host == "" || r.Operation == 0 || r.Permission == 0) {
			err = errors.New("it needs type, name, pattern, principal, host, operation and permission")
		}
		if err != nil {
			return nil, fmt.Errorf("%s: ACL %d: %w", path, i+1, err)
		}
	}
	// Deny rules go first, so that an interrupted import never allows too much.
	slices.SortStableFunc(rules, func(a, b Rule) int { return int(a.Permission - b.Permission) })
	return rules, nil
}
