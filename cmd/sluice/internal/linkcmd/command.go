// Package linkcmd is sluice link, and the imports from Kafka's files.
package linkcmd

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cluster"
	"github.com/sluicehq/sluice/cmd/sluice/internal/nodeflags"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/java/jaas"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// Command returns sluice link.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "link",
		Short: "Mirror another cluster with every offset kept, to move in or to stand by",
		Long: `A link copies topics of a Kafka or sluice cluster into read-only mirror topics of this one, at
the same offsets, with their configs, ACLs, quotas and group offsets. All commands but
allow-standby go to the cluster that gets the records.`,
		Example: `  sluice link create old --from kafka1:9092 --topics "orders.*"
  sluice link promote old`,
	}
	for _, v := range verbs {
		cmd.AddCommand(v.command())
	}
	cmd.AddCommand(newList(), newStatus())
	return cmd
}

// verb describes the command of one operation.
type verb struct {
	use, short, long string
	examples         [2]string // arguments
	flags            []func(*invocation)
}

var verbs = []verb{{
	use: "plan [NAME]", short: "Say what a link would copy, what it would not, and how long it takes",
	long: `Reads the source and changes nothing. The time is an estimate from two seconds of reading one
partition. It exits with 1 if something cannot be copied.`,
	examples: [2]string{"--from kafka1:9092", `old --from kafka1:9093 --from-config client.properties --topics "orders.*"`},
	flags:    []func(*invocation){withSettings, withStandby},
}, {
	use: "create NAME", short: "Start mirroring another cluster's topics",
	long: `Creates a mirror of each topic that matches, now or later. A topic that exists here is left alone,
and the command then exits with 1.`,
	examples: [2]string{`old --from kafka1:9093 --from-config client.properties --topics "orders.*"`, "main --from east1:9092 --standby"},
	flags:    []func(*invocation){withSettings, withStandby},
}, {
	use: "update NAME", short: "Change a link's address, credentials, filters or throttle",
	long: `Changes the settings that are given. A new --from needs --from-config again. Topics that are
mirrored stay so until they are deleted, whatever the filters say.`,
	examples: [2]string{"old --throttle 50MiB", "old --from-config client.properties"},
	flags:    []func(*invocation){withSettings},
}, {
	use: "verify NAME", short: "Compare the copy with its source",
	long: `Reads both sides in full, up to where the source ends now, and compares checksums of offsets, keys,
values, headers, timestamps and transaction markers. On a standby it then waits for the group
offsets and the metadata. It exits with 1 on a difference.`,
	examples: [2]string{"old", "old --topics orders -o json"},
	flags:    []func(*invocation){withTopics},
}, {
	use: "pause NAME", short: "Pause a link's copying", examples: [2]string{"old", "old -o json"},
}, {
	use: "resume NAME", short: "Resume a paused link, or end a standby's rehearsal",
	long: `After a rehearsal it undoes all changes of users, ACLs, quotas, configs and group offsets, deletes
the new topics, and copies each written topic again in full. Stop the test clients first.`,
	examples: [2]string{"old", "main --accept-source"},
	flags: []func(*invocation){func(in *invocation) {
		in.cmd.Flags().BoolVar(&in.q.AcceptSource, "accept-source", false, "let a source that is older than this standby overwrite its users, configs, topologies and offsets")
	}},
}, {
	use: "promote NAME", short: "Finish the copy and make the topics writable",
	long: `Waits until the source's producers and consumers have stopped, its transactions have ended and all
records are here. Then it copies the group offsets once more and makes the topics writable.
If that does not happen within --timeout, it promotes nothing and exits with 1.

With --copy-back the link then keeps sending new records and group offsets to the source, so that a
rollback only drains. Promote a topic again to start or stop that, or to undo a killed rollback.`,
	examples: [2]string{"old --dry-run", `old --topics "orders.*" --copy-back`},
	flags:    []func(*invocation){withTopics, withWaiting, withDryRun, withCopyBack},
}, {
	use: "failover NAME", short: "Make the topics writable without the source",
	long: `Stops the copy where it is, aborts open transactions, and makes the topics writable after an offset
gap. A standby begins a generation, and starts its source's topologies, hosts and links. It reports
the time up to which the copy is complete, and what is lost, may repeat or is unknown.

A standby's failover fences the primary, and needs --force while that runs. With --topics it fences
nobody. With --rehearse the primary goes on and nothing starts here: test clients can use the topics
until sluice link resume or a real failover discards what they wrote.`,
	examples: [2]string{"main", "main --rehearse"},
	flags:    []func(*invocation){withTopics, withOffsetGap, withRehearse, withForce("fail over although the primary runs, and stop its writes")},
}, {
	use: "reverse NAME", short: "Follow the sluice cluster that has taken over from this one",
	long: `Turns the topics that the other cluster has promoted into mirrors of it. Records that it never got
are saved in a topic TOPIC.cut-N, and copying resumes at the offset where the two logs diverged.
The command lifts this cluster's fence.
Without --from it uses the settings of the promoted link NAME.`,
	examples: [2]string{"main --from west1:9092", "main"},
	flags:    []func(*invocation){withSettings, withForce("give up the topics although this cluster is the primary, and in use")},
}, {
	use: "rollback NAME", short: "Go back to the source after a promotion",
	long: `Checks the source, waits until the clients here have stopped, and makes the topics read-only.
Then it produces the committed records that the source lacks, and commits the groups' offsets there.
A topic that cannot go back stays writable here, and the command exits with 1. It can be repeated.`,
	examples: [2]string{"old --dry-run", `old --topics "orders.*" --timeout 10m`},
	flags:    []func(*invocation){withTopics, withWaiting, withDryRun, withForce("accept expired records and late writes, and rewind groups at the source")},
}, {
	use: "delete NAME", short: "Delete a link; promoted topics stay",
	examples: [2]string{"old", "old --delete-topics"},
	flags: []func(*invocation){func(in *invocation) {
		in.cmd.Flags().BoolVar(&in.q.DeleteTopics, "delete-topics", false, "also delete its read-only topics from this cluster")
	}},
}, {
	use: "allow-standby PRINCIPAL", short: "Let a standby copy this cluster's users and topologies",
	long: `Run it on the source. The principal can then read every user's SCRAM verifier, every topology with
the secrets in its text, the fleet's key and the credentials of this cluster's links. It can also
fence this cluster by a failover. User:ANONYMOUS is everybody who reaches an open listener.`,
	examples: [2]string{"User:standby", "User:standby --revoke"},
	flags: []func(*invocation){func(in *invocation) {
		in.cmd.Flags().BoolVar(&in.q.Revoke, "revoke", false, "revoke the permission")
	}},
}}

// invocation is a command with the values of its flags.
type invocation struct {
	cmd        *cobra.Command
	q          linkapi.LinkRequest
	configFile string
	copyBack   bool
	timeout    time.Duration
}

func (v verb) command() *cobra.Command {
	cmd := &cobra.Command{Use: v.use, Short: v.short, Long: v.long, Args: cobra.ExactArgs(1)}
	cmd.Example = fmt.Sprintf("  sluice link %[1]s %[2]s\n  sluice link %[1]s %[3]s", cmd.Name(), v.examples[0], v.examples[1])
	if strings.HasSuffix(v.use, "]") {
		cmd.Args = cobra.MaximumNArgs(1)
	}
	in, form, connect := &invocation{cmd: cmd}, cli.WithOutput(cmd), nodeflags.WithServer(cmd)
	for _, add := range v.flags {
		add(in)
	}
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		in.q.Name = append(args, "planned")[0]
		client, err := connect()
		if err == nil {
			err = in.complete(client)
		}
		if err != nil {
			return err
		}
		result, err := in.run(client)
		if err != nil {
			return err
		}
		return writeResult(cmd, *form, result)
	}
	return cmd
}

func withTopics(in *invocation) {
	cli.WithPatterns(in.cmd, &in.q.Topics, "topics", "regular expressions that match whole topic names (default: all)")
}

func withRehearse(in *invocation) {
	in.cmd.Flags().BoolVar(&in.q.Rehearse, "rehearse", false, "practise on a standby, and leave its primary alone")
}

func withDryRun(in *invocation) {
	in.cmd.Flags().BoolVar(&in.q.DryRun, "dry-run", false, "make the checks and change nothing; clients may keep running")
}

func withCopyBack(in *invocation) {
	in.cmd.Flags().BoolVar(&in.copyBack, "copy-back", false, "keep the source up to date afterwards; --copy-back=false stops that")
}

func withForce(usage string) func(*invocation) {
	return func(in *invocation) { in.cmd.Flags().BoolVar(&in.q.Force, "force", false, usage) }
}

func withOffsetGap(in *invocation) { cli.WithOffsetGap(in.cmd, &in.q.OffsetGap) }

func withExclude(in *invocation) {
	cli.WithPatterns(in.cmd, &in.q.Exclude, "exclude", "regular expressions for topics to leave out")
}

func withStandby(in *invocation) {
	in.cmd.Flags().BoolVar(&in.q.Standby, "standby", false, "copy all the state of a sluice source; topologies, hosts and links start at the failover")
}

func withSettings(in *invocation) {
	withTopics(in)
	withExclude(in)
	f := in.cmd.Flags()
	f.StringVar(&in.q.From, "from", "", "the source's bootstrap servers, HOST:PORT[,...]")
	f.StringVar(&in.configFile, "from-config", "", "file of Kafka client properties for the source; the files that it names must be on every node")
	cli.WithPatterns(in.cmd, &in.q.Groups, "groups", "regular expressions for the groups whose offsets are copied (default: all)")
	f.StringSliceVar(&in.q.Skip, "skip", nil, "what not to copy: acls, quotas, groups")
	f.BoolVar(&in.q.SkipGaps, "skip-gaps", false, "continue when the source has deleted records before they were copied")
	f.Func("throttle", "`bytes` a second that each node may copy, such as 50MiB; or off", func(text string) (err error) {
		in.q.Throttle, err = cluster.ParseRate(text)
		return err
	})
}

func withWaiting(in *invocation) {
	in.cmd.Flags().DurationVar(&in.timeout, "timeout", time.Minute, "how long to wait for clients to stop")
	in.cmd.Flags().BoolVar(&in.q.AllowActive, "allow-active-groups", false, "do not wait for groups that still consume; they may repeat records")
}

// complete adds to the request what is not in flags.
func (in *invocation) complete(client *admin.Client) error {
	if err := in.checkTopics(); err != nil {
		return err
	}
	if in.cmd.Flags().Changed("copy-back") {
		in.q.CopyBack = &in.copyBack
	}
	if in.cmd.Name() == "update" {
		now, err := client.Link(in.cmd.Context(), in.q.Name)
		if err != nil {
			return err
		}
		in.q.Standby = now.Standby
		keep(in, "from", &in.q.From, now.From)
		keep(in, "topics", &in.q.Topics, now.Topics)
		keep(in, "exclude", &in.q.Exclude, now.Exclude)
		keep(in, "groups", &in.q.Groups, now.Groups)
		keep(in, "skip", &in.q.Skip, now.Skip)
		keep(in, "skip-gaps", &in.q.SkipGaps, now.SkipGaps)
		keep(in, "throttle", &in.q.Throttle, now.Throttle)
	}
	if err := in.readConfig(); err != nil {
		return &cli.ExitError{Code: cli.ExitConfig, Err: fmt.Errorf("--from-config: %w", err)}
	}
	return nil
}

// checkTopics keeps an unset shell variable from meaning all topics.
func (in *invocation) checkTopics() error {
	if in.cmd.Flags().Changed("topics") && len(in.q.Topics) == 0 {
		return &cli.UsageError{Err: errors.New(`--topics is empty; use ".*" for all topics`)}
	}
	return nil
}

func keep[T any](in *invocation, flag string, setting *T, current T) {
	if !in.cmd.Flags().Changed(flag) {
		*setting = current
	}
}

func (in *invocation) readConfig() error {
	if in.configFile == "" {
		return nil
	}
	settings, err := cli.ReadClientProperties(in.cmd, in.configFile, clientprops.Consumer)
	in.q.Config = map[string]string{"security.protocol": "PLAINTEXT"} // an empty file replaces stored settings too
	for _, s := range settings {
		if path := strings.TrimSpace(s.Value); path != "" && (strings.HasSuffix(s.Name, "store.location") || s.Name == jaas.FileProperty) {
			if s.Value, err = filepath.Abs(path); err != nil {
				return err
			}
		}
		in.q.Config[s.Name] = s.Value
	}
	in.q.From = cmp.Or(in.q.From, in.q.Config["bootstrap.servers"])
	return err
}

// run asks again while the operation waits for clients to stop.
func (in *invocation) run(client *admin.Client) (linkapi.LinkResult, error) {
	ctx, told := in.cmd.Context(), map[string]bool{}
	for began := time.Now(); ; {
		r, err := client.LinkOperation(ctx, in.cmd.Name(), in.q, func(step string) { say(in.cmd.ErrOrStderr(), "", step) })
		if err != nil || len(r.Waiting) == 0 {
			return r, err
		}
		if time.Since(began) >= in.timeout {
			r.Summary, r.Problems = fmt.Sprintf("gave up after %v; the topics are as before", in.timeout), append(r.Problems, r.Waiting...)
			return r, nil
		}
		for _, reason := range r.Waiting {
			if !told[reason] {
				told[reason] = true
				say(in.cmd.ErrOrStderr(), "waiting: ", reason)
			}
		}
		if !backoff.Sleep(ctx, 500*time.Millisecond) {
			return r, ctx.Err()
		}
	}
}
