package site

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net/url"
	"os"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/testing/parquettest"
)

// typed writes Avro records, whose schema evolves, to a topic that validates them and lands as Parquet.
type typed struct {
	site       *site
	lake       *lake
	registries sync.Map // *schema.Client by *node
	written    atomic.Int64
	// probed numbers the subjects of all probes, so that none deletes what an earlier one has left.
	probed atomic.Int64

	mu       sync.Mutex
	ids      []int // by version, from 0
	versions []int // of the records, by number
}

func startTyped(s *site) workload {
	t := &typed{site: s}
	s.typed = t
	s.must("register a schema", t.evolve(nil))
	t.lake = deployLake(s, "typed", "serializer: parquet, serializer.input: registry", "")
	producer := s.cluster.connect(s.readers.ctx)
	t.write(producer) // the first version gives the first columns
	s.writers.every(4*writePause, func(int) { t.write(producer) })
	return workload{
		name:    "schemas",
		probes:  []*probe{t.probeRegistry(), t.lake.probe()},
		changes: []change{{"evolve the schema", t.evolve}, t.lake.change()},
		verify:  func(ctx context.Context) error { return eventually(ctx, t.verify) },
	}
}

// write produces the next number. Only one goroutine at a time calls it.
func (t *typed) write(producer *kgo.Client) *kgo.Record {
	r := &kgo.Record{Topic: "typed", Value: t.encode(t.written.Load())}
	t.site.check("produce a typed record", produce(t.site.ctx, producer, r))
	t.written.Add(1)
	return r
}

func (t *typed) registry(n *node) *schema.Client {
	if client, ok := t.registries.Load(n); ok {
		return client.(*schema.Client)
	}
	address := url.URL{Scheme: "https", User: url.UserPassword("admin", t.site.active.password), Host: n.ip + registryPort}
	client, err := schema.NewClient(address.String(), t.site.active.secure("ca.crt"))
	if err != nil {
		panic(err) // the test has made both arguments
	}
	t.registries.Store(n, client)
	return client
}

// avroSchema has one more field in each version, promotes that of the version before, renames one, and widens a union while there are types.
func avroSchema(name string, version int) schema.Definition {
	branches := []string{`"null"`, `"long"`, `"string"`, `"boolean"`, `"bytes"`}
	renamed := `{"name":"name0","type":"long"}`
	if version > 0 {
		renamed = fmt.Sprintf(`{"name":"name%d","type":"long","aliases":["name%d"]}`, version, version-1)
	}
	choice := fmt.Sprintf(`{"name":"choice","type":[%s]}`, strings.Join(branches[:min(2+version, len(branches))], ","))
	fields := []string{choice, `{"name":"number","type":"long"}`, renamed}
	for i := range version {
		typ := "double"
		if i == version-1 {
			typ = "long"
		}
		fields = append(fields, fmt.Sprintf(`{"name":"added%d","type":%q,"default":0}`, i, typ))
	}
	return schema.Definition{Text: fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, strings.Join(fields, ","))}
}

// register tries each node in turn, as serializers do with their list of URLs.
func (t *typed) register(ctx context.Context, subject string, d schema.Definition) (registry *schema.Client, id int, err error) {
	nodes := t.site.active.all()
	for _, i := range rand.Perm(len(nodes)) {
		ctx, cancel := context.WithTimeout(ctx, requestMax)
		version, failed := t.registry(nodes[i]).Register(ctx, subject, d)
		cancel()
		if failed == nil {
			t.site.check("a schema id", t.site.ids.bind(fmt.Sprint("schema id ", version.ID), d.Text))
			return t.registry(nodes[i]), version.ID, nil
		}
		err = errors.Join(err, failed)
	}
	return nil, 0, err
}

func (t *typed) evolve(*rand.Rand) error {
	return eventually(t.site.ctx, func(ctx context.Context) error {
		_, id, err := t.register(ctx, "typed-value", avroSchema("Typed", len(t.ids)))
		if err == nil {
			t.mu.Lock()
			defer t.mu.Unlock()
			t.ids = append(t.ids, id)
		}
		return err
	})
}

// probeRegistry registers a new schema. It deletes it for good if it can, which leaves tombstones.
func (t *typed) probeRegistry() *probe {
	try := func(ctx context.Context) error {
		subject := fmt.Sprint("Probe", t.probed.Add(1))
		registry, _, err := t.register(ctx, subject, avroSchema(subject, 0))
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, requestMax)
		defer cancel()
		return errors.Join(registry.Delete(ctx, subject, 1, false), registry.Delete(ctx, subject, 1, true))
	}
	return &probe{name: "schema registration", try: try, direct: true}
}

// encode returns a record of the newest schema, with the number in every field. The union
// has odd ones as text, once it can.
func (t *typed) encode(number int64) []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.versions = append(t.versions, len(t.ids)-1)
	value := binary.BigEndian.AppendUint32([]byte{0}, uint32(t.ids[len(t.ids)-1]))
	if text := fmt.Sprint("n", number); len(t.ids) > 1 && number%2 == 1 {
		value = append(binary.AppendVarint(binary.AppendVarint(value, 2), int64(len(text))), text...)
	} else {
		value = binary.AppendVarint(binary.AppendVarint(value, 1), number)
	}
	value = binary.AppendVarint(binary.AppendVarint(value, number), number)
	for range len(t.ids) - 2 {
		value = binary.LittleEndian.AppendUint64(value, math.Float64bits(float64(number)))
	}
	if len(t.ids) > 1 {
		value = binary.AppendVarint(value, number)
	}
	return value
}

func (t *typed) verify(ctx context.Context) error {
	for _, n := range t.site.active.all() {
		for added, id := range t.ids {
			if version, err := t.registry(n).Version(ctx, "typed-value", added+1); err != nil || version.ID != id {
				return fmt.Errorf("%s has version %d as id %d, want %d: %v", n.Name(), added+1, version.ID, id, err)
			}
		}
	}
	var files [][]int64
	table := tableColumns{}
	for _, path := range t.lake.files() {
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		numbers, err := table.read(parquettest.Read(t.site.t, data).Columns, t.versions)
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		files = append(files, numbers)
	}
	return sameSequence("rows in the lake", joinFiles(files), upTo(t.written.Load()))
}
