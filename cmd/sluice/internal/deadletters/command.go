// Package deadletters is the sluice dlq command.
package deadletters

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/nodeflags"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/runtime/admin"
)

// Command returns sluice dlq.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "dlq",
		Short: "List, edit, redrive and purge dead letters",
		Long: `A dead letter is an event that a sink could not deliver or an interceptor rejected. Each node keeps
a queue per component, named AGENT/SINK or AGENT/SOURCE.source. These commands work on the queues of
all nodes, and of edge hosts that have reported letters, unless --node names one.
A queue's name may be shortened while it is unique.`,
		Example: `  sluice dlq list
  sluice dlq redrive a1/k1 --rate 500`,
	}
	cmd.AddCommand(newList(), newShow(), newEdit(), newRedrive(), newPurge(), newCancel())
	return cmd
}

// session is one command's view of the cluster's queues.
type session struct {
	cmd     *cobra.Command
	form    *string
	connect func() (*admin.Client, error)
	node    string
	// unredacted asks for the events that have not passed their source's masking.
	unredacted bool

	client *admin.Client
	queues []admin.DeadLetterQueue
	// missing says which nodes and hosts did not answer; nil if all did.
	missing error
}

// withSession gives cmd the common flags. run gets the queues that the first argument names, or all.
func withSession(cmd *cobra.Command, run func(s *session, args []string) error, forms ...string) {
	s := &session{cmd: cmd, form: cli.WithOutput(cmd, forms...), connect: nodeflags.WithServer(cmd)}
	cmd.Flags().StringVar(&s.node, "node", "", "only the queues of this node or edge host (default: all)")
	cmd.RunE = func(_ *cobra.Command, args []string) (err error) {
		if s.client, err = s.connect(); err != nil {
			return err
		}
		s.client = s.client.On(s.node)
		all, err := s.client.DeadLetterQueues(cmd.Context(), s.node)
		if err != nil {
			return err
		}
		s.queues = all.Queues
		for _, node := range slices.Sorted(maps.Keys(all.Unreachable)) {
			s.missing = errors.Join(s.missing, fmt.Errorf("the dead letters of %s are left out: %s", node, all.Unreachable[node]))
		}
		if len(args) > 0 {
			if s.queues, err = named(s.queues, args[0]); err != nil {
				return errors.Join(err, s.missing)
			}
		}
		return run(s, args)
	}
}

// withReading is withSession for a command that shows events.
func withReading(cmd *cobra.Command, run func(s *session, args []string) error, forms ...string) {
	unredacted := cmd.Flags().Bool("unredacted", false, "also show events that have not passed their source's masking; this is audited")
	withSession(cmd, func(s *session, args []string) error {
		s.unredacted = *unredacted
		return run(s, args)
	}, forms...)
}

// errWithheld keeps a script or an editor from taking a withheld body for an empty one.
var errWithheld = errors.New("the event is withheld, since it has not passed its source's masking; ask for it with --unredacted")

// named returns the queues of one name, one per node that has it.
func named(all []admin.DeadLetterQueue, name string) ([]admin.DeadLetterQueue, error) {
	for _, matches := range []func(q admin.DeadLetterQueue) bool{
		func(q admin.DeadLetterQueue) bool { return q.Name == name },
		func(q admin.DeadLetterQueue) bool {
			return name == q.Agent+"/"+q.Component || name == q.Component || q.Name == q.Agent+"/"+name
		},
	} {
		found := slices.DeleteFunc(slices.Clone(all), func(q admin.DeadLetterQueue) bool { return !matches(q) })
		switch names := namesOf(found); {
		case len(names) == 1:
			return found, nil
		case len(names) > 1:
			return nil, &cli.UsageError{Err: fmt.Errorf("%q could be any of the queues %s; give the whole name", name, strings.Join(names, ", "))}
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("no dead-letter queue %q: there are no dead letters", name)
	}
	return nil, fmt.Errorf("no dead-letter queue %q; there are %s", name, strings.Join(namesOf(all), ", "))
}

func namesOf(queues []admin.DeadLetterQueue) []string {
	var names []string
	for _, q := range queues {
		names = append(names, q.Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// withSelection gives cmd the flags that choose letters.
func withSelection(cmd *cobra.Command) *admin.DeadLetterSelection {
	selection := &admin.DeadLetterSelection{}
	cmd.Flags().StringVar(&selection.Where, "where", "", "only letters that match this filter, over body, json, headers and timestamp")
	cmd.Flags().StringVar(&selection.Code, "code", "", "only letters with this code")
	return selection
}

// letter finds a letter in the session's queues.
func (s *session) letter(id string) (admin.DeadLetterQueue, admin.DeadLetter, error) {
	get := s.client.DeadLetter
	if s.unredacted {
		get = s.client.UnredactedDeadLetter
	}
	for _, q := range s.queues {
		l, err := get(s.cmd.Context(), q.Node, q.Name, id)
		if !errors.Is(err, admin.ErrNotFound) {
			return q, l, err
		}
	}
	name := s.queues[0].Name
	return s.queues[0], admin.DeadLetter{}, errors.Join(fmt.Errorf("%s has no letter %q; sluice dlq list %[1]s shows the ids", name, id), s.missing)
}

// note writes a line that is not part of the command's result.
func (s *session) note(format string, args ...any) {
	cli.Say(s.cmd.ErrOrStderr(), format, args...)
}

// print writes a line of the result.
func (s *session) print(format string, args ...any) error {
	_, err := fmt.Fprintln(s.cmd.OutOrStdout(), terminal.Escape(fmt.Sprintf(format, args...)))
	return err
}

func letters(n int64) string { return plural.Count(n, "letter") }
