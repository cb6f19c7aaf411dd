package linkcmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/nodeflags"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/runtime/admin"
)

func newList() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List the links, with their lag",
		Example: "  sluice link list\n  sluice link list -o json",
		Args:    cobra.NoArgs,
	}
	form, connect := cli.WithOutput(cmd), nodeflags.WithServer(cmd)
	cmd.RunE = nodeflags.Connected(connect, func(client *admin.Client, _ []string) error {
		links, err := client.Links(cmd.Context())
		if err != nil {
			return err
		}
		if *form == "json" {
			return cli.WriteJSON(cmd.OutOrStdout(), links)
		}
		return writeLinks(cmd.OutOrStdout(), links...)
	})
	return cmd
}

func newStatus() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "status NAME",
		Short:   "Show each partition's lag, and what is not being copied",
		Long:    "Shows each partition's lag in offsets. It exits with 1 while the link has a problem.",
		Example: "  sluice link status old\n  sluice link status old -o json",
		Args:    cobra.ExactArgs(1),
	}
	form, connect := cli.WithOutput(cmd), nodeflags.WithServer(cmd)
	cmd.RunE = nodeflags.Connected(connect, func(client *admin.Client, args []string) error {
		s, err := client.Link(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		if *form == "json" {
			return cmp.Or(cli.WriteJSON(cmd.OutOrStdout(), s), failedIf(s.Problems))
		}
		err = writeLinks(cmd.OutOrStdout(), s)
		say(cmd.OutOrStdout(), "", "")
		return cmp.Or(err, writeResult(cmd, *form, linkapi.LinkResult{Partitions: s.Partitions, Point: s.Point, Notes: s.Notes, Problems: s.Problems}))
	})
	return cmd
}

func writeLinks(w io.Writer, links ...linkapi.LinkStatus) error {
	t := table{head: "LINK FROM STATE TOPICS LAG PROBLEMS"}
	var backLags, releases []*int64
	for i, l := range links {
		t.rows = append(t.rows, []string{l.Name, cmp.Or(l.From, "files"), string(l.State), strconv.Itoa(l.Mirrors), number(l.Lag), strconv.Itoa(len(l.Problems))})
		backLags, releases = append(backLags, l.CopyBackLag), append(releases, nil)
		if l.SourceRelease != 0 {
			releases[i] = new(int64(l.SourceRelease))
		}
	}
	t.addOptional("COPY-BACK-LAG", backLags)
	t.addOptional("SOURCE-RELEASE", releases)
	return cli.Table(w, t.head, t.rows)
}

type table struct {
	head string
	rows [][]string
}

// addOptional adds a column with a value for each row, unless all are nil.
func (t *table) addOptional(title string, values []*int64) {
	if cmp.Or(values...) == nil {
		return
	}
	t.head += " " + title
	for i, value := range values {
		text := "-"
		if value != nil {
			text = number(*value)
		}
		t.rows[i] = append(t.rows[i], text)
	}
}

func writeResult(cmd *cobra.Command, form string, r linkapi.LinkResult) (err error) {
	w := cmd.OutOrStdout()
	if form == "json" {
		return cmp.Or(cli.WriteJSON(w, r), failedIf(r.Problems))
	}
	if len(r.Partitions) > 0 {
		err = writePartitions(w, r.Partitions, cmd.Name() == "verify")
	}
	if p := r.Plan; p != nil {
		say(w, "topic: ", p.Topics...)
		if p.Bytes >= 0 {
			say(w, "size: ", fmt.Sprintf("%s; with replicas %s, of %s free", cli.BinarySize(p.Bytes), cli.BinarySize(p.DiskBytes), cli.BinarySize(p.FreeBytes)))
		}
		if p.Seconds >= 0 {
			say(w, "time: ", fmt.Sprintf("about %v, if the disks here keep up", time.Duration(p.Seconds)*time.Second))
		}
	}
	say(w, "note: ", r.Notes...)
	if slices.ContainsFunc(slices.Concat(r.Notes, r.Problems), namesKafkaCommand) {
		say(w, "note: ", "give the commands that are named here this cluster's --bootstrap-server; the default, port 9092, may be the source")
	}
	say(w, "lost: ", r.Lost...)
	say(w, "may repeat: ", r.MayRepeat...)
	say(w, "unknown: ", r.Unknown...)
	if !r.Point.IsZero() {
		say(w, "point: ", r.Point.Format(time.RFC3339)+"; all that the source had acknowledged by then is here")
	}
	writeGaps(w, r.Partitions)
	if r.Generation > 0 {
		say(w, "generation: ", strconv.Itoa(r.Generation))
	}
	say(w, "problem: ", r.Problems...)
	if r.Summary != "" {
		say(w, "", r.Summary)
	}
	return cmp.Or(err, failedIf(r.Problems))
}

// namesKafkaCommand reports whether a finding advises a command that goes to a Kafka port, not to --server.
func namesKafkaCommand(finding string) bool {
	return strings.Contains(finding, "sluice kafka-configs ") || strings.Contains(finding, "sluice acl ")
}

// writeGaps says what a failover has skipped in users' topics, beyond their last known ends.
func writeGaps(w io.Writer, partitions []linkapi.LinkPartition) {
	var gaps []int64
	for _, p := range partitions {
		if p.Next > 0 && inventory.RoleOf(p.Topic) == inventory.Records {
			gaps = append(gaps, max(p.Next-max(p.End, p.SourceEnd), 0))
		}
	}
	if len(gaps) > 0 {
		say(w, "offset gap: ", cli.GapRange(slices.Min(gaps), slices.Max(gaps))+" in each partition")
	}
}

func writePartitions(w io.Writer, partitions []linkapi.LinkPartition, checksums bool) error {
	head := "TOPIC PARTITION STATE START END SOURCE-END LAG SOURCE-SEEN"
	var rows [][]string
	var backLags []*int64
	for _, p := range partitions {
		backLags = append(backLags, p.CopyBackLag)
		state, last := string(p.State), cli.Ago(p.Seen)
		if checksums {
			head, state, last = "TOPIC PARTITION RESULT START END SOURCE-END LAG CHECKSUM", "equal", cli.OrDash(p.Checksum)
		}
		if p.Problem != "" {
			state = "problem"
		}
		rows = append(rows, []string{p.Topic, number(int64(p.Partition)), state, number(p.Start), number(p.End), number(p.SourceEnd), number(p.Lag), last})
	}
	t := table{head, rows}
	t.addOptional("COPY-BACK-LAG", backLags)
	return cli.Table(w, t.head, t.rows)
}

func number(n int64) string {
	if n < 0 {
		return "unknown"
	}
	return strconv.FormatInt(n, 10)
}

func say(w io.Writer, prefix string, lines ...string) {
	for _, line := range lines {
		_, _ = fmt.Fprintln(w, prefix+terminal.Escape(line)) // the exit code does not depend on it
	}
}

func failedIf(problems []string) error {
	if len(problems) > 0 {
		return &cli.ExitError{Code: cli.ExitFailed}
	}
	return nil
}
