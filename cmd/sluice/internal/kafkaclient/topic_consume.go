package kafkaclient

import (
	"bufio"
	"bytes"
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
	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// PrintFunc prints a record.
type PrintFunc = func(w *bufio.Writer, r *kgo.Record) error

func Printer(form, format string) (PrintFunc, error) {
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

// escaping keeps what a producer has written from controlling the reader's terminal.
func escaping(print PrintFunc) PrintFunc {
	var text bytes.Buffer
	plain := bufio.NewWriter(&text)
	return func(w *bufio.Writer, r *kgo.Record) error {
		text.Reset()
		if err := errors.Join(print(plain, r), plain.Flush()); err != nil {
			return err
		}
		_, err := w.WriteString(terminal.EscapeLines(text.String()))
		return err
	}
}

// kcatFormat writes what this command promises in franz-go's words.
var kcatFormat = strings.NewReplacer("%h", "%h{%k=%v,}", "%T", "%d", "%s", "%V")

// jsonRecord is a record as -o json prints it, one a line.
type jsonRecord struct {
	Topic     string            `json:"topic"`
	Partition int32             `json:"partition"`
	Offset    int64             `json:"offset"`
	Time      string            `json:"time"` // a time.Time refuses years above 9999
	Key       *string           `json:"key"`
	Value     *string           `json:"value"`
	Headers   map[string]string `json:"headers,omitempty"`
	decodings
}

func recordJSON(r *kgo.Record) jsonRecord {
	j := jsonRecord{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, Key: optional(r.Key), Value: optional(r.Value)}
	j.Time = r.Timestamp.UTC().Format(time.RFC3339Nano)
	if r.Context != nil {
		j.decodings, _ = r.Context.Value(decodings{}).(decodings)
	}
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

// ParseOffset reads start, end, N, -N and @TIME.
func ParseOffset(s string) (kafkaadmin.Target, error) {
	if s == "beginning" {
		s = "start"
	}
	at, err := parseTarget(s)
	if err != nil || at.Kind == kafkaadmin.FromCommitted {
		return at, &cli.UsageError{Err: fmt.Errorf("--offset %s: want start, end, N, -N, or a time such as @2026-11-22T10:00:00Z or @-2h", s)}
	}
	return at, nil
}

// Reading is one run of a consumer.
type Reading struct {
	Broker    *BrokerFlags
	Topics    []string
	Pattern   bool // the topics are regular expressions
	Group     string
	Partition int32
	At        kafkaadmin.Target
	Asked     bool // for at; else auto.offset.reset comes first
	Most      int64
	Idle      time.Duration // ends when nothing has come for so long; 0 is never
	Exit      bool
	Print     PrintFunc
	Schemas   *schema.Decoder // nil: records are printed as they are
}

// Run reads until it has what it wants or is interrupted, which is no error,
// and answers how many records it has printed.
func (r Reading) Run(cmd *cobra.Command) (n int64, err error) {
	// Who is told to end leaves the group, too.
	ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGTERM)
	defer stop()
	cmd.SetContext(ctx)
	c, err := r.Broker.Read(cmd, clientprops.Consumer)
	if err != nil {
		return 0, err
	}
	if err := SkipBrokenBatches(cmd, c); err != nil {
		return 0, err
	}
	if r.Group != "" {
		c.Group = r.Group
	}
	r.At = r.begin(c.Value("auto.offset.reset"))
	options, err := r.options(cmd, c)
	if err != nil {
		return 0, err
	}
	var left Unread
	var asking *kgo.Client // what the consumer's client fetches waits behind its long polls
	if r.Exit {
		if asking, err = Dial(cmd.Context(), c.Servers, c.Options...); err != nil {
			return 0, err
		}
		defer asking.Close()
		if left, err = r.Look(cmd.Context(), asking, c); err != nil || len(left) == 0 {
			return 0, err
		}
		r.Idle = LullMax
	}
	var limit time.Duration // Kafka's consumer waits for a broker as long as for a record
	if r.Idle > 0 {
		limit = max(r.Idle, reachMax)
	}
	cl, err := r.Broker.dial(cmd, c.Servers, limit, options)
	if err != nil {
		return 0, err
	}
	defer cl.CloseAllowingRebalance()
	out := bufio.NewWriterSize(cmd.OutOrStdout(), 64<<10)
	defer out.Flush()
	if terminal.IsTerminal(cmd.OutOrStdout()) {
		r.Print = escaping(r.Print)
	}
	r.Print = decoding(cmd, r.Schemas, r.Print)
	for {
		ctx, cancel := cmd.Context(), context.CancelFunc(func() {})
		if r.Idle > 0 {
			ctx, cancel = context.WithTimeout(ctx, r.Idle)
		}
		fetches := cl.PollRecords(ctx, c.MaxPoll)
		over := ctx.Err() != nil
		cancel()
		if err := FetchError(fetches); err != nil {
			return n, errors.Join(err, r.commit(cl, c))
		}
		for it := fetches.RecordIter(); !it.Done(); {
			rec := it.Next()
			left.Read(rec)
			if rec.Attrs.IsControl() {
				continue
			}
			if err := r.Print(out, rec); err != nil {
				return n, err
			}
			n++
			cl.MarkCommitRecords(rec)
			if r.Most > 0 && n >= r.Most {
				return n, r.commit(cl, c)
			}
		}
		if err := out.Flush(); err != nil {
			return n, err
		}
		if r.Exit && over && cmd.Context().Err() == nil {
			if c.Group != "" {
				left.leaveToOthers(cmd.Context(), cl, c.Group)
			}
			if _, generation := cl.GroupMetadata(); c.Group == "" || generation > 0 { // a member notes where it begins
				left.PassEmpty(cmd.Context(), asking)
			}
			over = false
		}
		if over || r.Exit && len(left) == 0 {
			return n, r.commit(cl, c)
		}
	}
}

func (r Reading) options(cmd *cobra.Command, c *clientprops.Client) ([]kgo.Opt, error) {
	starts, err := r.acrossGaps(cmd.Context(), c)
	if err != nil {
		return nil, err
	}
	options := append(c.Options, kgo.ConsumeResetOffset(startAt(r.At)))
	if r.Pattern {
		options = append(options, kgo.ConsumeRegex())
	}
	if r.Exit {
		// The end of a partition may be the marker of a transaction.
		options = append(options, kgo.KeepControlRecords())
	}
	switch {
	case r.Partition >= 0 && c.Group != "":
		return nil, &cli.UsageError{Err: errors.New("--partition cannot be used with a consumer group, which assigns partitions itself")}
	case r.Partition >= 0:
		parts := map[string]map[int32]kgo.Offset{}
		for _, t := range r.Topics {
			parts[t] = map[int32]kgo.Offset{r.Partition: starts.of(t, r.Partition, startAt(r.At))}
		}
		return append(options, kgo.ConsumePartitions(parts)), nil
	case c.Group != "":
		options = append(options, kgo.ConsumerGroup(c.Group), kgo.AdjustFetchOffsetsFn(starts.adjust))
		if c.AutoCommit {
			options = append(options, kgo.AutoCommitMarks(), kgo.AutoCommitInterval(time.Second), kgo.OnPartitionsAssigned(r.note(cmd, c)))
		} else {
			options = append(options, kgo.DisableAutoCommit())
		}
	case len(starts) > 0:
		return append(options, starts.consume(r.Topics)...), nil
	}
	return append(options, kgo.ConsumeTopics(r.Topics...)), nil
}

// commit commits what was printed.
func (r Reading) commit(cl *kgo.Client, c *clientprops.Client) error {
	if c.Group == "" || !c.AutoCommit {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), reachMax)
	defer cancel()
	return Refusal("commit to group "+c.Group, cl.CommitMarkedOffsets(ctx), "")
}

// FetchError is the first error that will not pass by itself.
func FetchError(fs kgo.Fetches) error {
	for _, e := range fs.Errors() {
		if errors.Is(e.Err, context.DeadlineExceeded) || errors.Is(e.Err, context.Canceled) || rejoins(e.Err) {
			continue
		}
		return Refusal(fmt.Sprintf("consume %s", e.Topic), e.Err, "")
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
