package kafkaclient

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os/signal"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// lineMax bounds a line of input; a longer one is an error that names it.
const lineMax = 64 << 20

// LineFormat says how a line becomes a record.
type LineFormat struct {
	KeySeparator     string // "": the whole line is the value
	HeadersDelimiter string // "": lines hold no headers
	HeadersSeparator *regexp.Regexp
	HeaderSeparator  string
	NullMarker       string // "": there is none
	EmptyIsNull      bool   // the empty text is the marker
	IgnoreError      bool
	// EncodeKey and EncodeValue, unless nil, turn JSON into a record with a schema id.
	EncodeKey, EncodeValue func([]byte) ([]byte, error)
}

// Record reads a line; number is for errors.
func (f LineFormat) Record(line []byte, number int) (*kgo.Record, error) {
	r := &kgo.Record{}
	rest := line
	if f.HeadersDelimiter != "" {
		head, after, ok := bytes.Cut(rest, []byte(f.HeadersDelimiter))
		if !ok && !f.IgnoreError {
			return nil, fmt.Errorf("line %d: no headers delimiter %q in %.80q", number, f.HeadersDelimiter, line)
		}
		if ok {
			var err error
			if r.Headers, err = f.headers(head); err != nil {
				return nil, fmt.Errorf("line %d: %w", number, err)
			}
			rest = after
		}
	}
	if f.KeySeparator != "" {
		key, after, ok := bytes.Cut(rest, []byte(f.KeySeparator))
		switch {
		case ok:
			r.Key, rest = f.bytes(key), after
		case !f.IgnoreError:
			return nil, fmt.Errorf("line %d: no key separator %q in %.80q", number, f.KeySeparator, line)
		}
	}
	r.Value = f.bytes(rest)
	return r, nil
}

func (f LineFormat) headers(text []byte) (headers []kgo.RecordHeader, err error) {
	if f.bytes(text) == nil {
		return nil, nil
	}
	for _, h := range f.HeadersSeparator.Split(string(text), -1) {
		switch key, value, ok := strings.Cut(h, f.HeaderSeparator); {
		case h == "":
		case ok:
			headers = append(headers, kgo.RecordHeader{Key: key, Value: f.bytes([]byte(value))})
		case f.IgnoreError:
			headers = append(headers, kgo.RecordHeader{Key: key})
		default:
			return nil, fmt.Errorf("header %.80q: want key%svalue", h, f.HeaderSeparator)
		}
	}
	return headers, nil
}

func (f LineFormat) bytes(b []byte) []byte {
	if (f.NullMarker != "" || f.EmptyIsNull) && string(b) == f.NullMarker {
		return nil
	}
	return append([]byte{}, b...)
}

// ProduceStdin writes each line of standard input to topic and reports the count.
func ProduceStdin(cmd *cobra.Command, broker *BrokerFlags, form, topic string, f LineFormat, key string, headers []string, partition int32) error {
	each, err := headersOf(headers)
	if err != nil {
		return err
	}
	n, err := ProduceLines(cmd, broker, topic, partition, cmd.InOrStdin(), f, func(r *kgo.Record) {
		if key != "" && r.Key == nil {
			r.Key = []byte(key)
		}
		r.Headers = append(r.Headers, each...)
	}, nil)
	if form == "json" {
		return errors.Join(err, cli.WriteJSON(cmd.OutOrStdout(), map[string]int64{"acknowledged": n}))
	}
	if n > 0 || err == nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "%s acknowledged\n", plural.Count(n, "record"))
	}
	return err
}

func headersOf(given []string) (out []kgo.RecordHeader, err error) {
	for _, h := range given {
		k, v, ok := strings.Cut(h, "=")
		if !ok {
			return nil, &cli.UsageError{Err: fmt.Errorf("--header %s: want name=value", h)}
		}
		out = append(out, kgo.RecordHeader{Key: k, Value: []byte(v)})
	}
	return out, nil
}

// ProduceLines writes in's lines to topic and answers how many were
// acknowledged. The first refusal ends it. prompt, when given, is called
// before each line.
func ProduceLines(cmd *cobra.Command, broker *BrokerFlags, topic string, partition int32, in io.Reader, f LineFormat,
	dress func(*kgo.Record), prompt func()) (acknowledged int64, err error) {
	c, err := broker.Read(cmd, clientprops.Producer)
	if err != nil {
		return 0, err
	}
	c.Options = append(c.Options, kgo.DefaultProduceTopic(topic), kgo.AllowAutoTopicCreation(), kgo.UnknownTopicRetries(4))
	if partition >= 0 {
		c.Options = append(c.Options, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	w, err := c.Writer()
	if err != nil {
		return 0, &cli.ExitError{Code: cli.ExitConfig, Err: err}
	}
	defer w.Close()
	cl := w.Client
	if err := broker.awaitBroker(cmd, c.Servers, blockTimeout(c), cl); err != nil {
		return 0, err
	}
	if c.TransactionalID != "" {
		begin := func(context.Context) error { return cl.BeginTransaction() }
		if err := untilCoordinated(cmd, blockTimeout(c), begin); err != nil {
			return 0, Refusal("begin transaction "+c.TransactionalID, err, "")
		}
	}
	var out recordWriter = stallReporter{w, cmd.ErrOrStderr()}
	if broker.Sync {
		out = &syncWriter{recordWriter: out}
	}
	if broker.Waits {
		out = &topicWaiter{recordWriter: out, client: cl, topic: topic, limit: blockTimeout(c), notes: cmd.ErrOrStderr()}
	}
	n, err := sendLines(cmd.Context(), out, in, prompt, func(line []byte, number int) (*kgo.Record, error) {
		if f.skips(line) {
			return nil, nil
		}
		r, err := f.Record(line, number)
		if err != nil {
			return nil, err
		}
		r.Partition = max(partition, 0)
		if dress != nil {
			dress(r)
		}
		return r, f.encode(r, number)
	})
	if c.TransactionalID != "" {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(cmd.Context()), adminMax)
		defer cancel()
		if endErr := cl.EndTransaction(ctx, kgo.TransactionEndTry(err == nil)); endErr != nil && err == nil {
			return 0, Refusal("end transaction "+c.TransactionalID, endErr, "")
		}
	}
	return n, err
}

// sendLines produces a record for each line until in ends, one is refused, or the
// process is told to stop. What has been read by then has reachMax to arrive.
func sendLines(ctx context.Context, w recordWriter, in io.Reader, prompt func(), record func(line []byte, number int) (*kgo.Record, error)) (int64, error) {
	told, stop := signal.NotifyContext(ctx, syscall.SIGTERM)
	defer stop()
	reading, refuse := context.WithCancelCause(told)
	defer refuse(nil)
	sending, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	context.AfterFunc(reading, func() { time.AfterFunc(reachMax, end) })
	var counting sync.Mutex
	acknowledged := int64(0)
	answered := func(r *kgo.Record, err error) {
		counting.Lock()
		defer counting.Unlock()
		if err == nil {
			acknowledged++
		} else if !errors.Is(err, context.Canceled) {
			refuse(Refusal("produce to "+r.Topic, err, ""))
		}
	}
	out := newTopicWriter(sending, w, answered)
	err := EachLine(reading, in, prompt, func(line []byte, number int) error {
		r, err := record(line, number)
		if err == nil && r != nil {
			out.write(r)
		}
		return err
	})
	late := out.end()
	counting.Lock()
	defer counting.Unlock()
	switch cause := context.Cause(reading); {
	case cause != nil && !errors.Is(cause, context.Canceled):
		err = cause
	case late != nil:
		err = fmt.Errorf("stopped, and some lines were not acknowledged within %s; they may not have been written", reachMax)
	case ctx.Err() != nil:
		err = ctx.Err()
	case errors.Is(err, context.Canceled): // by a SIGTERM, before in ended
		err = &cli.ExitError{Code: cli.ExitTerminated, Err: nil}
	}
	return acknowledged, err
}

// EachLine calls fn for every line, numbered from 1, until ctx ends, also while in
// has nothing to read. What was read by then still goes to fn, except for half a line.
func EachLine(ctx context.Context, in io.Reader, prompt func(), fn func(line []byte, number int) error) error {
	read := &untilDone{ctx: ctx, in: in, block: make([]byte, 64<<10)}
	lines := bufio.NewScanner(read)
	lines.Buffer(make([]byte, 0, 64<<10), lineMax)
	lines.Split(func(data []byte, atEnd bool) (int, []byte, error) {
		return bufio.ScanLines(data, atEnd && !read.cut)
	})
	n := 0
	for {
		if prompt != nil {
			prompt()
		}
		if !lines.Scan() {
			break
		}
		n++
		if err := fn(lines.Bytes(), n); err != nil {
			return err
		}
	}
	if err := lines.Err(); errors.Is(err, bufio.ErrTooLong) {
		return fmt.Errorf("line %d: longer than %d bytes", n+1, lineMax)
	} else if err != nil {
		return fmt.Errorf("read line %d: %w", n+1, err)
	}
	return nil
}

// untilDone reads in until ctx ends, also while in has nothing to read. It takes from
// in only what it is asked for: nothing lies between the two when ctx ends.
type untilDone struct {
	ctx   context.Context
	in    io.Reader
	block []byte // in's while it is read, which may outlast ctx
	cut   bool   // ctx has ended before in
}

func (r *untilDone) Read(p []byte) (int, error) {
	block, read := r.block[:min(len(p), len(r.block))], make(chan struct{})
	n, err := 0, error(nil)
	if r.ctx.Err() == nil {
		go func() {
			n, err = r.in.Read(block)
			close(read)
		}()
		_ = task.Wait(r.ctx, read)
	}
	select {
	case <-read:
		return copy(p, block[:n]), err
	default:
		r.cut = true
		return 0, r.ctx.Err()
	}
}
