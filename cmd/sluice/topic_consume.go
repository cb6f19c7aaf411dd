package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

func newTopicConsume() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "consume NAME...",
		Short: "Read records",
		Long: `Reads records and prints one a line.

--offset says where to begin: start, end, an offset, -N for the last N records of
each partition, or @TIME (RFC 3339, or milliseconds since the epoch).
--format says what to print: %v value, %k key, %h headers, %t topic, %p partition,
%o offset, %T timestamp in ms, %s size of the value, %% a percent sign, \n and \t.`,
		Example: `  sluice topic consume orders --offset -10 --exit
  sluice topic consume orders --group billing --format '%t/%p@%o %k %v\n'`,
		Args: cobra.MinimumNArgs(1),
	}
	broker := withBroker(cmd).withConfig(cmd, "config", "property")
	offset := cmd.Flags().String("offset", "start", "where to begin: start, end, N, -N or @TIME")
	group := cmd.Flags().StringP("group", "g", "", "consume as a member of this group, and commit")
	partition := cmd.Flags().Int32("partition", -1, "only this partition; -1 is all")
	most := cmd.Flags().Int64P("num", "n", 0, "end after this many records; 0 is without end")
	exit := cmd.Flags().BoolP("exit", "e", false, "end when everything that was there at the start has been read, or is left to other members of the group")
	format := cmd.Flags().StringP("format", "f", "", `what to print of a record; the default is '%v\n'`)
	form := cli.WithOutput(cmd, "text", "json")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		print, err := printer(*form, *format)
		if err != nil {
			return err
		}
		at, err := parseOffset(*offset)
		if err != nil {
			return err
		}
		r := reading{broker: broker, topics: args, group: *group, partition: *partition, at: at, asked: cmd.Flags().Changed("offset"),
			most: *most, exit: *exit, print: print}
		_, err = r.run(cmd)
		return err
	}
	return cmd
}

// printFunc prints a record.
type printFunc = func(w *bufio.Writer, r *kgo.Record) error

func printer(form, format string) (printFunc, error) {
	if form == "json" {
		return func(w *bufio.Writer, r *kgo.Record) error { return cli.WriteJSONLine(w, recordJSON(r)) }, nil
	}
	if format == "" {
		format = `%v\n`
	}
	f, err := kgo.NewRecordFormatter(kcatFormat.Replace(format))
	if err != nil {
		return nil, &cli.UsageError{Err: fmt.Errorf("--format %q: %w", format, err)}
	}
	var line []byte
	return func(w *bufio.Writer, r *kgo.Record) error {
		line = f.AppendRecord(line[:0], r)
		_, err := w.Write(line)
		return err
	}, nil
}

// kcatFormat writes what this command promises in franz-go's words.
var kcatFormat = strings.NewReplacer("%h", "%h{%k=%v,}", "%T", "%d", "%s", "%V")

// jsonRecord is a record as -o json prints it, one a line.
type jsonRecord struct {
	Topic     string            `json:"topic"`
	Partition int32             `json:"partition"`
	Offset    int64             `json:"offset"`
	Time      time.Time         `json:"time"`
	Key       *string           `json:"key"`
	Value     *string           `json:"value"`
	Headers   map[string]string `json:"headers,omitempty"`
}

func recordJSON(r *kgo.Record) jsonRecord {
	j := jsonRecord{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, Time: r.Timestamp.UTC(), Key: optional(r.Key), Value: optional(r.Value)}
	for _, h := range r.Headers {
		if j.Headers == nil {
			j.Headers = map[string]string{}
		}
		j.Headers[h.Key] = string(h.Value)
	}
	return j
}

func optional(b []byte) *string {
	if b == nil {
		return nil
	}
	s := string(b)
	return &s
}

// parseOffset reads start, end, N, -N and @TIME.
func parseOffset(s string) (target, error) {
	if s == "beginning" {
		s = "start"
	}
	at, err := parseTarget(s)
	if err != nil || at.kind == fromCommitted {
		return at, &cli.UsageError{Err: fmt.Errorf("--offset %s: want start, end, N, -N or @TIME", s)}
	}
	return at, nil
}

// reading is one run of a consumer.
type reading struct {
	broker    *brokerFlags
	topics    []string
	pattern   bool // the topics are regular expressions
	group     string
	partition int32
	at        target
	asked     bool // for at; else auto.offset.reset comes first
	most      int64
	idle      time.Duration // ends when nothing has come for so long; 0 is never
	exit      bool
	print     printFunc
}

// run reads until it has what it wants or is interrupted, which is no error,
// and answers how many records it has printed.
func (r reading) run(cmd *cobra.Command) (n int64, err error) {
	// Who is told to end leaves the group, too.
	ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGTERM)
	defer stop()
	cmd.SetContext(ctx)
	c, err := r.broker.read(cmd, clientprops.Consumer)
	if err != nil {
		return 0, err
	}
	if err := skipBrokenBatches(cmd, c); err != nil {
		return 0, err
	}
	if r.group != "" {
		c.Group = r.group
	}
	r.at = r.begin(c.Value("auto.offset.reset"))
	options, err := r.options(cmd, c)
	if err != nil {
		return 0, err
	}
	var left unread
	var asking *kgo.Client // what the consumer's client fetches waits behind its long polls
	if r.exit {
		if asking, err = dial(cmd.Context(), c.Servers, c.Options...); err != nil {
			return 0, err
		}
		defer asking.Close()
		if left, err = r.look(cmd.Context(), asking, c); err != nil || len(left) == 0 {
			return 0, err
		}
		r.idle = lullMax
	}
	cl, err := dial(cmd.Context(), c.Servers, options...)
	if err != nil {
		return 0, err
	}
	defer cl.CloseAllowingRebalance()
	out := bufio.NewWriterSize(cmd.OutOrStdout(), 64<<10)
	defer out.Flush()
	for {
		ctx, cancel := cmd.Context(), context.CancelFunc(func() {})
		if r.idle > 0 {
			ctx, cancel = context.WithTimeout(ctx, r.idle)
		}
		fetches := cl.PollRecords(ctx, c.MaxPoll)
		over := ctx.Err() != nil
		cancel()
		if err := fetchError(fetches); err != nil {
			return n, errors.Join(err, r.commit(cl, c))
		}
		for it := fetches.RecordIter(); !it.Done(); {
			rec := it.Next()
			left.read(rec)
			if rec.Attrs.IsControl() {
				continue
			}
			if err := r.print(out, rec); err != nil {
				return n, err
			}
			n++
			cl.MarkCommitRecords(rec)
			if r.most > 0 && n >= r.most {
				return n, r.commit(cl, c)
			}
		}
		if err := out.Flush(); err != nil {
			return n, err
		}
		if r.exit && over && cmd.Context().Err() == nil {
			if c.Group != "" {
				left.leaveToOthers(cmd.Context(), cl, c.Group)
			}
			if _, generation := cl.GroupMetadata(); c.Group == "" || generation > 0 { // a member notes where it begins
				left.passEmpty(cmd.Context(), asking)
			}
			over = false
		}
		if over || r.exit && len(left) == 0 {
			return n, r.commit(cl, c)
		}
	}
}

func (r reading) options(cmd *cobra.Command, c *clientprops.Client) ([]kgo.Opt, error) {
	options := append(c.Options, kgo.ConsumeResetOffset(r.at.offset()))
	if r.pattern {
		options = append(options, kgo.ConsumeRegex())
	}
	if r.exit {
		// The end of a partition may be the marker of a transaction.
		options = append(options, kgo.KeepControlRecords())
	}
	switch {
	case r.partition >= 0 && c.Group != "":
		return nil, &cli.UsageError{Err: errors.New("--partition and a group exclude each other: a group deals out its partitions itself")}
	case r.partition >= 0:
		parts := map[string]map[int32]kgo.Offset{}
		for _, t := range r.topics {
			parts[t] = map[int32]kgo.Offset{r.partition: r.at.offset()}
		}
		return append(options, kgo.ConsumePartitions(parts)), nil
	case c.Group != "":
		options = append(options, kgo.ConsumerGroup(c.Group))
		if c.AutoCommit {
			options = append(options, kgo.AutoCommitMarks(), kgo.AutoCommitInterval(time.Second), kgo.OnPartitionsAssigned(r.note(cmd, c)))
		} else {
			options = append(options, kgo.DisableAutoCommit())
		}
	}
	return append(options, kgo.ConsumeTopics(r.topics...)), nil
}

// commit commits what was printed.
func (r reading) commit(cl *kgo.Client, c *clientprops.Client) error {
	if c.Group == "" || !c.AutoCommit {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), reachMax)
	defer cancel()
	return refusal("commit to group "+c.Group, cl.CommitMarkedOffsets(ctx), "")
}

// fetchError is the first error that will not pass by itself.
func fetchError(fs kgo.Fetches) error {
	for _, e := range fs.Errors() {
		if errors.Is(e.Err, context.DeadlineExceeded) || errors.Is(e.Err, context.Canceled) || rejoins(e.Err) {
			continue
		}
		return refusal(fmt.Sprintf("consume %s", e.Topic), e.Err, "")
	}
	return nil
}

// rejoins says whether err has cost a member its place in a group that it will get
// again: its coordinator was away, or had forgotten it meanwhile.
func rejoins(err error) bool {
	var lost *kgo.ErrGroupSession
	var network *net.OpError
	return errors.As(err, &lost) && (errors.As(err, &network) || kgo.IsRetryableBrokerErr(err) || kerr.IsRetriable(err) ||
		errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.IllegalGeneration))
}
