package kafkatools

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/cmd/sluice/internal/acls"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/text/terminal"
)

func newKafkaACLs() *cobra.Command {
	cmd, broker := kafkaCommand("kafka-acls", "Add, remove and list ACLs, like kafka-acls.sh", `  sluice kafka-acls --add --allow-principal User:alice --consumer --topic orders --group billing
  sluice kafka-acls --list --topic orders --resource-pattern-type match`)
	broker.WithControllers(cmd)
	flags := withACLFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		action, err := oneAction(cmd, "list", "add", "remove")
		if err != nil {
			return err
		}
		rules, err := flags.rules(action)
		if err != nil {
			return &cli.UsageError{Err: fmt.Errorf("kafka-acls: %w", err)}
		}
		if action == "remove" && !flags.force { // before the request's time limit begins
			if rules, err = confirmRemoval(cmd, rules); err != nil {
				return err
			}
		}
		return broker.Sent(cmd, func(ctx context.Context, cl kmsg.Requestor) error {
			switch action {
			case "add":
				return addACLs(ctx, cl, cmd.OutOrStdout(), rules)
			case "remove":
				_, err := acls.Delete(ctx, cl, rules)
				return err
			}
			return listACLs(ctx, cl, cmd.OutOrStdout(), rules, flags.listed)
		})
	}
	return cmd
}

func addACLs(ctx context.Context, cl kmsg.Requestor, w io.Writer, rules []acls.Rule) error {
	var errs []error
	err := acls.Create(ctx, cl, rules, func(_ acls.Rule, refused error) { errs = append(errs, refused) })
	if len(errs) > 0 { // until the broker has answered, the request may be repeated
		printByResource(w, "Adding", rules)
	}
	return errors.Join(append(errs, err)...)
}

func listACLs(ctx context.Context, cl kmsg.Requestor, w io.Writer, filters []acls.Rule, principals []string) error {
	rules, err := acls.Describe(ctx, cl, filters)
	if err != nil {
		return err
	}
	if len(principals) == 0 {
		printByResource(w, "Current", rules)
	}
	for _, p := range principals {
		_, _ = fmt.Fprintf(w, "ACLs for principal `%s`\n", terminal.Escape(p))
		printByResource(w, "Current", slices.DeleteFunc(slices.Clone(rules), func(r acls.Rule) bool { return r.Principal != p }))
	}
	return nil
}

// confirmRemoval asks about each resource, and returns the filters that the user agreed to.
func confirmRemoval(cmd *cobra.Command, filters []acls.Rule) (agreed []acls.Rule, err error) {
	answers, w := bufio.NewScanner(cmd.InOrStdin()), cmd.OutOrStdout()
	for _, group := range byResource(filters) {
		if group[0].Entry == acls.AnyEntry {
			_, _ = fmt.Fprintf(w, "Are you sure you want to delete all ACLs for resource filter `%s`? (y/n)\n", patternText(group[0].Resource))
		} else {
			_, _ = fmt.Fprintf(w, "Are you sure you want to remove ACLs: \n %s \n from resource filter `%s`? (y/n)\n", entriesText(group), patternText(group[0].Resource))
		}
		if !answers.Scan() {
			return nil, &cli.UsageError{Err: errors.New("kafka-acls: no answer on standard input, so nothing was removed; use --force in scripts")}
		}
		if strings.EqualFold(strings.TrimSpace(answers.Text()), "y") {
			agreed = append(agreed, group...)
		}
	}
	return agreed, nil
}

func printByResource(w io.Writer, verb string, rules []acls.Rule) {
	for _, group := range byResource(rules) {
		_, _ = fmt.Fprintf(w, "%s ACLs for resource `%s`: \n %s \n\n", verb, patternText(group[0].Resource), entriesText(group))
	}
}

// byResource groups rules, in the order in which their resources first appear.
func byResource(rules []acls.Rule) (groups [][]acls.Rule) {
	at := map[acls.Resource]int{}
	for _, r := range rules {
		if _, seen := at[r.Resource]; !seen {
			at[r.Resource], groups = len(groups), append(groups, nil)
		}
		groups[at[r.Resource]] = append(groups[at[r.Resource]], r)
	}
	return groups
}

func patternText(r acls.Resource) string {
	return fmt.Sprintf("ResourcePattern(resourceType=%s, name=%s, patternType=%s)", r.Type, terminal.Escape(r.Name), r.Pattern)
}

func entriesText(rules []acls.Rule) string {
	lines := make([]string, len(rules))
	for i, r := range rules {
		lines[i] = fmt.Sprintf("\t(principal=%s, host=%s, operation=%s, permissionType=%s)",
			terminal.Escape(r.Principal), terminal.Escape(r.Host), r.Operation, r.Permission)
	}
	return strings.Join(lines, "\n")
}
