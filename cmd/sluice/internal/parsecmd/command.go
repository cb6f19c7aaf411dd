// Package parsecmd is sluice parse, which tries interceptors on a sample file.
package parsecmd

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/actors/source/builtin"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/text/terminal"
)

// sampleMax bounds the bytes that are read of a file.
const sampleMax = 64 << 20

// Command returns sluice parse.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "parse [FILE]",
		Short: "Show the fields that the parse interceptor makes of a sample log",
		Long: `Reads the first 64 MiB of FILE or of standard input, and lists the fields with their types,
and the lines that do not match. With -o json it prints each event's body instead.

The flags describe one parse interceptor. With -f, the sample goes through all interceptors of
a source, and is decoded and joined as that source would. Nothing is started or stored.

It exits with 1 if a line does not match or is rejected, or if no event is left.`,
		Example: `  sluice parse --format nginx access.log
  sluice parse -f web.yaml --source access -o json access.log`,
		Args: cobra.MaximumNArgs(1),
	}
	form := cli.WithOutput(cmd)
	var o options
	o.declare(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := o.check(cmd); err != nil {
			return &cli.UsageError{Err: err}
		}
		text, err := readSample(cmd, args)
		if err != nil {
			return err
		}
		return run(cmd, &o, text, *form == "json")
	}
	return cmd
}

func readSample(cmd *cobra.Command, args []string) ([]byte, error) {
	in := cmd.InOrStdin()
	if len(args) == 1 && args[0] != "-" {
		file, err := os.Open(args[0])
		if err != nil {
			return nil, err
		}
		defer func() { _ = file.Close() }()
		in = file
	} else if terminal.IsTerminal(in) {
		return nil, &cli.UsageError{Err: errors.New("name a sample file, or pipe lines to standard input")}
	}
	text, err := io.ReadAll(io.LimitReader(in, sampleMax+1))
	switch {
	case err != nil:
		return nil, err
	case bytes.HasPrefix(text, []byte("\x1f\x8b")):
		return nil, errors.New("the sample is compressed; pipe it through zcat")
	case len(text) > sampleMax:
		cli.Say(cmd.ErrOrStderr(), "note: only the first %d MiB are read", sampleMax>>20)
		if end := bytes.LastIndexByte(text, '\n'); end > 0 {
			text = text[:end]
		}
	}
	return text, nil
}

// notes prints what a source would log about the sample.
func notes(w io.Writer) *slog.Logger {
	return slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}}))
}

func run(cmd *cobra.Command, o *options, text []byte, printBodies bool) error {
	settings, err := o.source(cmd)
	if err != nil {
		return err
	}
	t, err := newTrial(settings)
	if err != nil {
		return o.refuse(err)
	}
	out := bufio.NewWriter(cmd.OutOrStdout())
	if printBodies {
		t.bodies = out
	}
	if err := builtin.SplitSample(settings, text, notes(cmd.ErrOrStderr()), t.add); err != nil {
		return fmt.Errorf("read the sample: %w", err)
	}
	if err := errors.Join(t.err, out.Flush()); err != nil {
		return err
	}
	if printBodies {
		err = t.printFailures(cmd.ErrOrStderr())
	} else {
		err = t.print(cmd.OutOrStdout())
	}
	switch {
	case err != nil:
		return err
	case t.failed > 0:
		return fmt.Errorf("%d of %s did not match", t.failed, plural.Count(t.events, "event"))
	case t.events == t.dropped:
		return errors.New("the sample gives no event")
	}
	return nil
}
