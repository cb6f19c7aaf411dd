package upgrade

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// A release runs a node and an edge host, and both are killed. This build replaces one and then
// the other, and must go on with everything, also after a kill of its own. With stored data it
// replaces both at once, and their first starts are killed in each step of the migration.
func TestATierALinkSchemasAndAHostOfTheReleaseGoOn(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	harness.ForEachReleaseFrom(t, harness.ThirdRelease, func(t *testing.T, from harness.Release) {
		for name, encrypted := range map[string]bool{"plain": false, "encrypted": true} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				d := from.Data(t, "site-"+name)
				s := newSite(t, d, encrypted)
				d.Written(s, func(released []string) {
					s.found(released)
					s.feed()
					s.checkData()
					s.killNodeAndLeaveBacklogs()
					if !from.Live {
						s.host.Kill()
						s.source.Stop()
					}
				})
				if !from.Live {
					rotate(t, s.path("logs/app.log"))
					if harness.WhyNoStrace() == "" {
						killInEachStep(t, s.node.Data, s.node.Command())
						killInEachStep(t, s.path("host"), s.hostCommand())
					}
					s.source.Start()
					s.startHost(nil)
				}
				s.node.Start()
				s.check()
				s.work()

				s.killNodeAndLeaveBacklogs()
				s.host.Kill()
				s.startHost(nil)
				s.node.Start()
				s.check()
				s.work()

				s.host.Stop()
				s.node.Stop()
				for _, data := range []string{s.node.Data, s.path("host")} {
					harness.ExpectExit(t, 0, "", append([]string{"check", data}, s.keys...)...)
				}
			})
		}
	})
}

// recordsPerStep is how many records a topic of the site gets at a time.
const recordsPerStep = 20

// site is a node with the topics "tiered", "mirrored" from the source, and "lines" from the host.
// Its exported fields are what it must hold.
type site struct {
	Want    map[string][]string // values by topic
	Schemas []schema.Version    // oldest first
	LastID  int                 // the highest that a schema has had

	edgeHost
	node, source *harness.Member
	registry     *schema.Client
}

func newSite(t *testing.T, d *harness.ReleaseData, encrypted bool) *site {
	s := &site{node: d.Standalone(""), source: d.Standalone("source"), Want: map[string][]string{}}
	s.edgeHost = edgeHost{t: t, dir: d.Dir, fleet: d.Addr()}
	if encrypted {
		s.keys = []string{"--encryption-key-file", s.path("keys")}
	}
	s.source.Args = []string{"--offsets-topic-num-partitions", "1"}
	s.node.Args = slices.Concat(s.source.Args, s.keys, []string{
		"--fleet", s.fleet,
		"--tier", "file://" + s.path("tier"),
		"--tier-interval", "1s",
		"--broker-configs", "log.retention.check.interval.ms=200",
	})
	_, s.registry = s.node.WithRegistry()
	return s
}

// found starts the site on a release.
func (s *site) found(released []string) {
	if s.keys != nil {
		harness.Must(s.t, harness.Command(released, "encryption", "init", s.path("keys")).Run())
	}
	harness.Must(s.t, os.Mkdir(s.path("tier"), 0o700))
	s.source.Start()
	s.source.C.Create("mirrored", 1, 1)
	s.node.Start()
	s.node.C.Create("tiered", 1, 1, "remote.storage.enable", "true", "local.retention.ms", "1")
	s.node.C.Create("lines", 1, 1)
	s.node.Do("link", "create", "old", "--from", s.source.Kafka)
	s.join(s.node, released)
}

// work gives each feature something new, and checks all that it has had.
func (s *site) work() {
	s.feed()
	s.check()
}

func (s *site) feed() {
	s.produce(s.node, "tiered")
	s.feedSource()
	s.logLines(s.nextValues("lines"))
	s.evolveSchema()
}

func (s *site) killNodeAndLeaveBacklogs() {
	s.node.Kill()
	s.feedSource()
	s.logLines(s.nextValues("lines"))
	harness.Until(s.t, "the host holds a backlog", func() bool { return s.backlog() == recordsPerStep })
}

// nextValues returns new values, which the topic is expected to get.
func (s *site) nextValues(topic string) (values []string) {
	for i := range recordsPerStep {
		values = append(values, fmt.Sprint(topic, len(s.Want[topic])+i))
	}
	s.Want[topic] = append(s.Want[topic], values...)
	return values
}

func (s *site) produce(m *harness.Member, topic string) {
	for _, value := range s.nextValues(topic) {
		harness.ProduceTo(s.t, m.C.Client(), topic, 1, value)
	}
}

func (s *site) feedSource() {
	s.produce(s.source, "mirrored")
	offsets := kadm.Offsets{}
	offsets.AddOffset("mirrored", 0, s.end("mirrored"), -1)
	harness.Must(s.t, s.source.C.Admin().CommitAllOffsets(s.t.Context(), "billing", offsets))
}

func (s *site) end(topic string) int64 { return int64(len(s.Want[topic])) }

// evolveSchema adds a version, and leaves the highest id to a schema that is deleted for good.
func (s *site) evolveSchema() {
	s.Schemas = append(s.Schemas, s.register("orders"))
	s.register("scratch")
	for _, permanent := range []bool{false, true} {
		harness.Must(s.t, s.registry.Delete(s.t.Context(), "scratch", 0, permanent))
	}
}

func (s *site) register(subject string) (v schema.Version) {
	const text = `{"type":"record","name":"Order","fields":[{"name":"f%d","type":"int","default":0}]}`
	definition := schema.Definition{Text: fmt.Sprintf(text, s.LastID)}
	s.askRegistry(func() (err error) {
		v, err = s.registry.Register(s.t.Context(), subject, definition)
		return err
	})
	if s.LastID++; v.ID != s.LastID {
		s.t.Fatalf("a new schema got id %d, want %d", v.ID, s.LastID)
	}
	v.Definition = definition
	return v
}

// askRegistry retries while the registry is unavailable, as clients do.
func (s *site) askRegistry(ask func() error) {
	var err error
	harness.Until(s.t, "the registry answers", func() bool {
		err = ask()
		return !errors.Is(err, schema.ErrUnavailable)
	})
	harness.Must(s.t, err)
}

func (s *site) check() {
	s.checkData()
	s.node.Do("cluster", "health", "--all", "--wait", harness.StillMax.String())
}

func (s *site) checkData() {
	admin := s.node.C.Admin()
	harness.Until(s.t, "the tiered records are only in the tier", func() bool {
		starts, err := admin.ListLocalLogStartOffsets(s.t.Context(), "tiered")
		return err == nil && starts["tiered"][0].Offset == s.end("tiered")
	})
	for topic := range s.Want {
		s.checkTopic(topic)
	}
	harness.Until(s.t, "the host holds nothing", func() bool { return s.backlog() == 0 })
	awaitOffset(s.node, "billing", "mirrored", s.end("mirrored"))
	ends, err := admin.ListEndOffsets(s.t.Context())
	harness.Must(s.t, err)
	for topic := range s.Want {
		if got := ends[topic][0].Offset; got != s.end(topic) {
			s.t.Errorf("topic %s ends at %d, want %d", topic, got, s.end(topic))
		}
	}
	s.checkSchemas()
}

func (s *site) checkTopic(topic string) {
	ctx, cancel := context.WithTimeout(s.t.Context(), harness.StillMax)
	defer cancel()
	consumer := s.node.C.NewClient(kgo.ConsumeTopics(topic))
	defer consumer.Close()
	var got []string
	for len(got) < len(s.Want[topic]) && ctx.Err() == nil {
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	if !slices.Equal(got, s.Want[topic]) {
		s.t.Fatalf("topic %s has %q, want %q; the host says:\n%s", topic, got, s.Want[topic], s.host.Messages())
	}
}

func (s *site) checkSchemas() {
	for i, want := range s.Schemas {
		var got schema.Version
		s.askRegistry(func() (err error) {
			got, err = s.registry.Version(s.t.Context(), "orders", i+1)
			return err
		})
		if got.ID != want.ID || got.Text != want.Text {
			s.t.Errorf("version %d of the schema is %+v, want %+v", i+1, got, want)
		}
	}
}
