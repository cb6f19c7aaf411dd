// Package verify is sluice verify: it writes stamped records to a topic of any Kafka
// cluster, watches the topic's offsets meanwhile, and then reads the records back. The
// load is that of internal/load/loadgen, the rules are those of internal/load/checker. Start at run.go.
package verify

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/failure"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// exitInconclusive is for every outcome without a verdict, so that 1 always means a violation.
const exitInconclusive = 3

const (
	recordsMax    = 10_000_000 // of a run; each takes 24 bytes of memory
	rateMax       = 1_000_000
	partitionsMax = 10_000
	largeRun      = 1_000_000 // records, from which their history dominates the heap
)

// options are the settings of a run.
type options struct {
	topic      string
	seconds    float64
	rate       int
	partitions int32
	replicas   int16
	force      bool
	timeout    time.Duration
}

// Command returns sluice verify.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "verify --topic TOPIC",
		Short: "Check that a Kafka cluster keeps the records that it acknowledges",
		Long: `Writes stamped records to a topic of sluice or any other Kafka cluster, reads them back, and
counts those that were acknowledged, lost, duplicated and out of order. Break the cluster while
it runs: it retries through outages. It always writes with acks=all and idempotence.

A missing topic is created. The records stay in the topic. Ctrl-C stops writing and verifies
what was written; a second Ctrl-C quits.

Exit codes: 0 verified; 1 a violation, also a log that shrank; 3 could not verify (nothing was
acknowledged, or records could not be checked); 69 no broker answers.`,
		Example: `  sluice verify --topic verify --seconds 60
  sluice verify --topic verify --bootstrap-server kafka1:9093 --command-config client.properties`,
		Args: cobra.NoArgs,
	}
	var o options
	broker, form := kafkaclient.WithBroker(cmd), cli.WithOutput(cmd, "text", "json")
	// With weaker settings a correct broker may lose and duplicate records.
	broker.Extra = []string{"acks=all", "enable.idempotence=true", "max.in.flight.requests.per.connection=5", "transactional.id="}
	f := cmd.Flags()
	f.StringVar(&o.topic, "topic", "", "topic to write to and read back (required)")
	f.Float64Var(&o.seconds, "seconds", 30, "how long to write")
	f.IntVar(&o.rate, "rate", 1000, "records per second; a run has at most 10,000,000 records")
	f.Int32Var(&o.partitions, "partitions", 3, "number of partitions, if the topic is created")
	f.Int16Var(&o.replicas, "replicas", -1, "replication factor, if the topic is created; -1 uses the broker's default")
	f.BoolVar(&o.force, "force", false, "write to a topic that is compacted, holds other records or has consumers")
	f.DurationVar(&o.timeout, "timeout", time.Minute, "how long to wait for an unavailable partition before and after writing")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := o.validate(); err != nil {
			return &cli.UsageError{Err: fmt.Errorf("%w\n%s", err, cli.Hint(cmd))}
		}
		err := execute(cmd, broker, o, *form)
		if failure.ExitCode(err) == cli.ExitFailed && !cli.IsQuiet(err) {
			return &cli.ExitError{Code: exitInconclusive, Err: err}
		}
		return err
	}
	return cmd
}

func (o options) validate() error {
	switch {
	case o.topic == "":
		return errors.New("--topic is required; name a topic that nothing else uses, such as --topic verify")
	case o.rate < 1 || o.rate > rateMax:
		return fmt.Errorf("--rate %d: want 1 to %d", o.rate, rateMax)
	case !(o.seconds > 0):
		return fmt.Errorf("--seconds %v: want more than 0", o.seconds)
	case o.seconds*float64(o.rate) > recordsMax:
		return fmt.Errorf("--seconds %v at --rate %d is more than %d records; lower one of them", o.seconds, o.rate, recordsMax)
	case o.partitions < 1 || o.partitions > partitionsMax:
		return fmt.Errorf("--partitions %d: want 1 to %d", o.partitions, partitionsMax)
	case o.replicas < 1 && o.replicas != -1:
		return fmt.Errorf("--replicas %d: want 1 or more, or -1 for the broker's default", o.replicas)
	case o.timeout <= 0:
		return fmt.Errorf("--timeout %v: want more than 0", o.timeout)
	}
	return nil
}

// records is how many records a run writes if the cluster keeps up.
func (o options) records() int { return max(1, int(o.seconds*float64(o.rate))) }

func (o options) duration() time.Duration { return time.Duration(o.seconds * float64(time.Second)) }

func execute(cmd *cobra.Command, broker *kafkaclient.BrokerFlags, o options, form string) error {
	client, err := broker.Read(cmd, clientprops.Producer)
	if err != nil {
		return err
	}
	if o.records() > largeRun && os.Getenv("GOGC") == "" {
		// The history has no pointers, so frequent collections cost little.
		defer debug.SetGCPercent(debug.SetGCPercent(25))
	}
	ctx, stop, release := interrupts(context.WithoutCancel(cmd.Context()))
	defer release()
	p := cli.NewStatusLine(cmd.ErrOrStderr(), redrawEvery)
	r := &run{options: o, client: client, progress: p, grace: min(graceMax, o.timeout/2)}
	res, err := r.do(ctx, stop)
	p.Close()
	if err != nil {
		return err
	}
	if form == "json" {
		err = cli.WriteJSON(cmd.OutOrStdout(), res)
	} else {
		err = res.writeText(cmd.OutOrStdout())
	}
	if code := res.exitCode(); code != 0 {
		return &cli.ExitError{Code: code}
	}
	return err
}

// interrupts returns stop, which ends at the first SIGINT or SIGTERM, and ctx, which ends
// at the second.
func interrupts(parent context.Context) (ctx, stop context.Context, release func()) {
	ctx, quit := context.WithCancel(parent)
	stop, stopWriting := context.WithCancel(ctx)
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		for _, cancel := range []func(){stopWriting, quit} {
			_, _ = task.Receive(ctx, signals)
			cancel()
		}
	}()
	return ctx, stop, func() {
		signal.Stop(signals)
		quit()
	}
}
