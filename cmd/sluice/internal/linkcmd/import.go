package linkcmd

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkalogs"
	"github.com/sluicehq/sluice/cmd/sluice/internal/nodeflags"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/runtime/admin"
)

const (
	// chunkBytes of batches fit into a request as base64. It also bounds one batch.
	chunkBytes = 5 << 20
	// chunkItems is how many offsets, users or ACLs go into a request.
	chunkItems = 1000
)

// ImportCommands returns the subcommands of sluice import that read Kafka's files.
func ImportCommands() []*cobra.Command {
	logs := &cobra.Command{
		Use:   "kafka-logs DIR...",
		Short: "Copy a stopped Kafka's log.dirs into a running cluster, with every offset kept",
		Long: `Copies topics and group offsets from the log.dirs of all brokers of a stopped Kafka. From KRaft's
metadata log it also takes topic configs, ACLs, quotas and SCRAM users. Kafka's files are only read.

The topics become writable when all are complete. A run that was interrupted continues. If a file
is damaged, it names the file and the byte, and exits with 74.`,
		Example: `  sluice import kafka-logs /var/lib/kafka/data --dry-run
  sluice import kafka-logs /mnt/kafka1 /mnt/kafka2 /mnt/kafka3 --topics "orders.*"`,
	}
	users := &cobra.Command{
		Use:   "kafka-users DIR...",
		Short: "Copy SCRAM users with their passwords from Kafka's metadata log",
		Long: `Reads __cluster_metadata-0 in a log directory of any KRaft broker or controller, which may be
running. A user that exists here is left alone.`,
		Example: `  sluice import kafka-users /var/lib/kafka/data --dry-run
  sluice import kafka-users /var/lib/kafka/data`,
	}
	in := withImport(logs, (*importer).logs)
	withTopics(in.invocation)
	withExclude(in.invocation)
	logs.Flags().IntVar(&in.brokers, "brokers", 0, "number of brokers of a Kafka cluster with ZooKeeper, whose files do not record it")
	withImport(users, (*importer).users)
	return []*cobra.Command{logs, users}
}

// importer sends what it reads to a link without a source.
type importer struct {
	*invocation
	client  *admin.Client
	dryRun  bool
	brokers int
	cluster string
	result  linkapi.LinkResult
}

// errProblems ends an import whose result says why.
var errProblems = errors.New("the import is not finished")

func withImport(cmd *cobra.Command, run func(*importer, []string) error) *importer {
	im := &importer{invocation: &invocation{cmd: cmd, q: linkapi.LinkRequest{Name: cmd.Name()}}}
	form, connect := cli.WithOutput(cmd), nodeflags.WithServer(cmd)
	cmd.Flags().BoolVar(&im.dryRun, "dry-run", false, "read and check the files, and contact no cluster")
	cmd.Args = cobra.MinimumNArgs(1)
	cmd.RunE = func(_ *cobra.Command, dirs []string) (err error) {
		if im.client, err = connect(); err == nil {
			err = run(im, dirs)
		}
		switch {
		case errors.Is(err, kafkalogs.ErrDamaged):
			return &cli.ExitError{Code: cli.ExitDisk, Err: err}
		case errors.Is(err, errProblems):
			im.result.Summary = err.Error()
		case err != nil:
			return err
		case im.dryRun:
			im.result.Summary = "would import " + im.result.Summary
		default:
			im.result.Summary = "imported " + im.result.Summary
		}
		return writeResult(cmd, *form, im.result)
	}
	return im
}

func (im *importer) send(step linkapi.LinkImport) error {
	if im.dryRun {
		return im.cmd.Context().Err()
	}
	step.Cluster, im.q.Import = im.cluster, &step
	r, err := im.client.LinkOperation(im.cmd.Context(), "import", im.q, func(string) {})
	if im.result.Notes, im.result.Problems = append(im.result.Notes, r.Notes...), r.Problems; len(r.Problems) > 0 {
		return errProblems
	}
	return err
}

func (im *importer) sendItems(items map[string]json.RawMessage) error {
	for keys := range slices.Chunk(slices.Sorted(maps.Keys(items)), chunkItems) {
		some := map[string]json.RawMessage{}
		for _, key := range keys {
			some[key] = items[key]
		}
		if err := im.send(linkapi.LinkImport{Items: some}); err != nil {
			return err
		}
	}
	return nil
}

func (im *importer) users(dirs []string) error {
	metadata, err := kafkalogs.ReadMetadata(dirs)
	if metadata == nil {
		return cmp.Or(err, errors.New("no directory holds __cluster_metadata-0; give Kafka's metadata.log.dir, or the first of its log.dirs. Users that are in ZooKeeper need sluice user create"))
	}
	items := metadata.Items()
	maps.DeleteFunc(items, func(key string, _ json.RawMessage) bool { return !strings.HasPrefix(key, linkapi.User+" ") })
	err = im.sendItems(items)
	if im.result.Summary = plural.Count(len(items), "user"); len(im.result.Notes) > 0 {
		im.result.Summary += ", except as noted"
	}
	return err
}

func (im *importer) logs(dirs []string) error {
	wanted, err := linkapi.Filter(im.q.Topics, im.q.Exclude)
	if err = cmp.Or(err, im.checkTopics()); err != nil {
		return &cli.UsageError{Err: err}
	}
	kafka, err := kafkalogs.Open(dirs, wanted)
	if err != nil {
		return err
	}
	if kafka.Metadata == nil && im.brokers != len(kafka.Brokers) {
		return &cli.UsageError{Err: fmt.Errorf("found brokers %v with %s, and no metadata log that says whether those are all; give every directory of every broker, and their number with --brokers",
			slices.Sorted(maps.Keys(kafka.Brokers)), plural.Count(len(kafka.Partitions), "partition"))}
	}
	defer func() { im.result.Notes = append(im.result.Notes, kafka.Notes...) }()
	offsets, err := kafka.GroupOffsets()
	if im.cluster = kafka.ID; err == nil {
		err = im.send(linkapi.LinkImport{Topics: kafka.Topics})
	}
	if err == nil {
		err = im.sendPartitions(kafka)
	}
	if err == nil {
		err = im.sendItems(kafka.Metadata.Items())
	}
	for some := range slices.Chunk(offsets, chunkItems) {
		if err == nil {
			err = im.send(linkapi.LinkImport{Offsets: some})
		}
	}
	if err != nil {
		return err
	}
	im.result.Summary = fmt.Sprintf("%s with %s and %s", plural.Count(len(kafka.Topics), "topic"), plural.Count(len(kafka.Partitions), "partition"), plural.Count(len(offsets), "group offset"))
	return im.send(linkapi.LinkImport{Finish: true})
}

func (im *importer) sendPartitions(kafka *kafkalogs.Cluster) error {
	have := map[string]int64{} // from an interrupted run
	if !im.dryRun {
		status, err := im.client.Link(im.cmd.Context(), im.q.Name)
		if err != nil {
			return err
		}
		for _, p := range status.Partitions {
			have[fmt.Sprint(p.Topic, "-", p.Partition)] = p.End
		}
	}
	var done, total int64
	for _, p := range kafka.Partitions {
		total += p.Bytes
	}
	progress := cli.NewByteProgress(im.cmd.ErrOrStderr(), "reading")
	defer progress.End()
	for _, p := range kafka.Partitions {
		chunk := linkapi.ImportedBatches{Topic: p.Topic, Partition: p.Index, Start: p.Start, Epoch: p.Epoch}
		from := have[p.String()]
		err := kafka.Read(p, func(batch []byte, last int64) (err error) {
			if done += int64(len(batch)); len(batch) > chunkBytes {
				return fmt.Errorf("%s: the batch at offset %d is larger than %d MiB; leave the topic out with --exclude, and copy it with sluice link", p, last, chunkBytes>>20)
			}
			if len(chunk.Data)+len(batch) > chunkBytes {
				progress.Update(done, total)
				err = im.send(linkapi.LinkImport{Batches: &chunk})
				chunk.Data = chunk.Data[:0]
			}
			if last >= from {
				chunk.Data = append(chunk.Data, batch...)
			}
			return err
		})
		if chunk.End = p.MinEnd(); err == nil {
			err = im.send(linkapi.LinkImport{Batches: &chunk})
		}
		if err != nil {
			return err
		}
		progress.Update(done, total)
	}
	return nil
}
