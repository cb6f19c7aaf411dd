// Package avroclient sends lines to an agent's Avro or Thrift source, as flume-ng avro-client does.
package avroclient

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/builtin"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/encoding/magic"
	"github.com/sluicehq/sluice/internal/filelease"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/clientprops"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Options are the flags of avro-client.
type Options struct {
	Host           string
	Port           int
	File, Dir      string
	Headers, Props string            // properties files
	System         map[string]string // Java's system properties
	DryRun         bool
}

// Send sends the lines of the files in o.Dir, of o.File, or of standard input.
func Send(cmd *cobra.Command, o Options) error {
	c := &avroClient{notes: cmd.ErrOrStderr()}
	if err := c.connect(o.Props, o.Host, o.Port, o.System); err != nil {
		return err
	}
	defer c.close()
	var err error
	if c.headers, err = readProperties(o.Headers); err != nil {
		return err
	}
	switch {
	case o.DryRun:
		_, err := fmt.Fprintf(cmd.OutOrStdout(), "would send %s to %s\n", cmp.Or(o.Dir, o.File, "standard input"), plural.Count(len(c.agents), "agent"))
		return err
	case o.Dir != "":
		return c.sendDir(cmd.Context(), o.Dir)
	case o.File != "":
		return c.sendFile(cmd.Context(), o.File)
	}
	return c.send(cmd.Context(), "standard input", cmd.InOrStdin())
}

// avroClient sends lines to the first of its agents that takes them.
type avroClient struct {
	notes   io.Writer
	agents  []api.Sink
	now     int // the one that took the last batch
	batch   int
	headers map[string]string
}

// clientKinds are the kinds of sink by the client.type of Flume's SDK.
var clientKinds = map[string]string{"": "avro", "default": "avro", "default_failover": "avro", "default_loadbalance": "avro", "thrift": "thrift"}

// connect reads which agents there are. It does not speak to them yet.
func (c *avroClient) connect(props, host string, port int, system map[string]string) error {
	sdk, err := readProperties(props)
	if err != nil {
		return err
	}
	kind, known := clientKinds[strings.ToLower(sdk["client.type"])]
	if !known {
		return fmt.Errorf("%s: client.type is %q: want default, default_failover, default_loadbalance or thrift", props, sdk["client.type"])
	}
	var addresses []string
	for name := range strings.FieldsSeq(sdk["hosts"]) {
		if sdk["hosts."+name] == "" {
			return fmt.Errorf("%s: hosts names %s, but there is no hosts.%[2]s = HOST:PORT", props, name)
		}
		addresses = append(addresses, sdk["hosts."+name])
	}
	if host != "" {
		addresses = []string{net.JoinHostPort(host, strconv.Itoa(port))}
	}
	if len(addresses) == 0 {
		return &cli.UsageError{Err: errors.New("no agent given; use -H HOST -p PORT, or -P FILE with a hosts property")}
	}
	for _, address := range addresses {
		texts := map[string]string{}
		if path := system["javax.net.ssl.trustStore"]; path != "" && sdk["truststore"] == "" {
			texts["truststore"], texts["truststore-password"] = path, system["javax.net.ssl.trustStorePassword"]
		}
		for name, text := range sdk {
			if name != "client.type" && name != "hosts" && !strings.HasPrefix(name, "hosts.") {
				texts[name] = text
			}
		}
		if texts["hostname"], texts["port"], err = net.SplitHostPort(address); err != nil {
			return fmt.Errorf("agent %s: %w", address, err)
		}
		settings := topologies.SettingsOf(kinds.Sink, kind, texts)
		agent, err := builtin.Kinds(nil).New(settings, api.Env{Log: slog.New(slog.DiscardHandler), Counters: new(api.Counters)})
		if err != nil {
			return err
		}
		c.agents, c.batch = append(c.agents, agent), max(settings.Int("batch-size"), 1)
	}
	return nil
}

func (c *avroClient) close() {
	for _, a := range c.agents {
		_ = a.Close()
	}
}

// readProperties reads a file of Java properties; no name is no properties.
func readProperties(file string) (map[string]string, error) {
	all := map[string]string{}
	if file == "" {
		return all, nil
	}
	settings, err := clientprops.ReadFile(file, "")
	if err != nil {
		return nil, err
	}
	for _, p := range settings {
		all[p.Name] = p.Value
	}
	return all, nil
}

// completed is what the name of a file ends with that was sent, as with spooldir.
const completed = ".COMPLETED"

// sendDir sends the files of a directory, the oldest first.
func (c *avroClient) sendDir(ctx context.Context, dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	var files []fs.FileInfo
	for _, e := range entries {
		if e.Type().IsRegular() && !strings.HasSuffix(e.Name(), completed) && !strings.HasPrefix(e.Name(), ".") {
			info, err := e.Info()
			if err != nil {
				return err
			}
			files = append(files, info)
		}
	}
	slices.SortStableFunc(files, func(a, b fs.FileInfo) int {
		return cmp.Or(a.ModTime().Compare(b.ModTime()), strings.Compare(a.Name(), b.Name()))
	})
	for _, f := range files {
		path := filepath.Join(dir, f.Name())
		if isBeingWritten(path) { // once renamed, the rest would never be sent
			_, _ = fmt.Fprintf(c.notes, "%s: still open for writing; left for a later run\n", path)
			continue
		}
		if err := c.sendFile(ctx, path); err != nil {
			return err
		}
		if err := os.Rename(path, path+completed); err != nil {
			return err
		}
	}
	return nil
}

// isBeingWritten leaves errors to sendFile.
func isBeingWritten(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }() // read only
	open, _ := filelease.HasWriter(f)
	return open
}

func (c *avroClient) sendFile(ctx context.Context, path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // read only
	lines, err := unpack(f)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	defer func() { _ = lines.Close() }()
	return c.send(ctx, path, lines)
}

// send sends every line of in. What lies ready goes together, and nothing waits for
// more.
func (c *avroClient) send(ctx context.Context, name string, in io.Reader) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	lines, read := make(chan []byte, c.batch), make(chan error, 1)
	go func() {
		defer close(lines)
		read <- kafkaclient.EachLine(ctx, in, nil, func(line []byte, _ int) error {
			select {
			case lines <- slices.Clone(line):
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		})
	}()
	sent := 0
	for {
		batch := c.next(ctx, lines)
		n := batch.Len()
		var err error
		if n > 0 {
			err = c.deliver(ctx, batch)
		}
		batch.Release()
		switch {
		case err != nil:
			return fmt.Errorf("%s: line %d and later lines may not have been delivered: %w", name, sent+1, err)
		case n > 0:
			sent += n
			continue
		case ctx.Err() == nil:
			err = <-read
		}
		_, _ = fmt.Fprintf(c.notes, "%s: %s stored\n", name, plural.Count(sent, "event"))
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		return ctx.Err()
	}
}

// batchBytes ends a batch early, so that one with the longest line still fits into a call.
const batchBytes = 512 << 10

// next waits for a line and takes what lies ready behind it. No lines are the end.
func (c *avroClient) next(ctx context.Context, lines <-chan []byte) *record.Slab {
	batch := record.NewSlab(16 << 10)
	select {
	case line, ok := <-lines:
		for ok {
			batch.Append(line)
			if batch.Len() == c.batch || len(batch.Buffer()) >= batchBytes {
				break
			}
			select {
			case line, ok = <-lines:
			default:
				ok = false
			}
		}
	case <-ctx.Done():
	}
	for name, value := range c.headers {
		batch.SetCommon(name, []byte(value))
	}
	return batch
}

// deliver asks each agent once, beginning with the one that took the last batch.
func (c *avroClient) deliver(ctx context.Context, batch *record.Slab) error {
	var errs []error
	for range c.agents {
		err := c.agents[c.now].Deliver(ctx, &api.Batch{Views: []record.View{batch.View()}, First: -1})
		if err == nil {
			return nil
		}
		errs = append(errs, err)
		if ctx.Err() != nil {
			break
		}
		c.now = (c.now + 1) % len(c.agents)
	}
	return errors.Join(errs...)
}

// unpack returns the lines of f, decompressed if need be. It refuses an archive, and a damaged
// file before any of it is sent.
func unpack(f *os.File) (io.ReadCloser, error) {
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() { // a pipe's lines must not wait for a head
		return io.NopCloser(f), err
	}
	raw := func() io.Reader { return bufio.NewReader(io.NewSectionReader(f, 0, info.Size())) }
	head, err := headOf(raw())
	if err != nil {
		return nil, err
	}
	codec := magic.Codec(head)
	if codec == nil {
		return io.NopCloser(f), magic.CheckUnpacked(head)
	}
	trial, err := codec(raw())
	if err != nil {
		return nil, fmt.Errorf("decompress: %w", err)
	}
	defer func() { _ = trial.Close() }()
	if head, err = headOf(trial); err == nil {
		_, err = io.Copy(io.Discard, trial)
	}
	if err != nil {
		return nil, fmt.Errorf("decompress: %w", err)
	}
	if err := magic.CheckUnpacked(head); err != nil {
		return nil, err
	}
	return codec(raw())
}

func headOf(r io.Reader) (string, error) {
	head, err := io.ReadAll(io.LimitReader(r, magic.HeadBytes))
	return string(head), err
}
