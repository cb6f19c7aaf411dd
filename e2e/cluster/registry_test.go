package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/admin"
)

func schemaNamed(name string) schema.Definition {
	return schema.Definition{Text: `{"type":"record","name":"` + name + `","fields":[]}`}
}

// registerPatiently retries as clients do, since a stalled machine makes a request time out.
func registerPatiently(t *testing.T, client *schema.Client, subject string, d schema.Definition) (v schema.Version, err error) {
	t.Helper()
	harness.Until(t, "the registry answers", func() bool {
		v, err = client.Register(t.Context(), subject, d)
		return !errors.Is(err, schema.ErrUnavailable)
	})
	return v, err
}

func TestRegistrationsUnderLeaderKillsNeverShareAnID(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.PrepareCluster(t, harness.ClusterSettings{Args: []string{"--allow-chaos"}})
	var clients []*schema.Client
	for _, m := range c.Nodes[1:] {
		_, client := m.WithRegistry()
		clients = append(clients, client)
	}
	c.StartAll()

	var names sync.Map // by acknowledged id
	var acknowledged atomic.Int64
	var writers sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	defer writers.Wait()
	defer stop()
	for w := range 9 {
		writers.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				name := fmt.Sprintf("w%d_%d", w, n)
				if v, err := clients[w%3].Register(ctx, name, schemaNamed(name)); err == nil {
					if other, taken := names.LoadOrStore(v.ID, name); taken {
						t.Errorf("id %d was given to %s and %s", v.ID, other, name)
					}
					if _, err := clients[(w+1)%3].ByID(ctx, schema.ID{Number: v.ID}); errors.Is(err, schema.ErrNotFound) {
						t.Errorf("another node denies the acknowledged id %d", v.ID)
					}
					acknowledged.Add(1)
				}
				time.Sleep(20 * time.Millisecond)
			}
		})
	}
	progress := func() {
		from := acknowledged.Load()
		harness.Until(t, "more schemas are registered", func() bool { return acknowledged.Load() > from+30 })
	}
	for round := range harness.Times(2, 2, 100) {
		progress()
		c.AwaitInSync("_schemas", 1, 3)
		leader := c.Leader("_schemas", 0)
		leader.Do("actor", "kill", "schema-registry")
		if progress(); round%3 == 1 { // it wakes believing that it leads
			leader.Pause()
			progress()
			leader.Resume()
			continue
		}
		leader.Kill()
		progress()
		leader.Start()
	}
	progress()
	stop()
	writers.Wait()

	for i, client := range clients {
		harness.Until(t, "the node has caught up", func() bool {
			_, err := client.Versions(t.Context(), "none")
			return errors.Is(err, schema.ErrNotFound)
		})
		body, err := client.Send(t.Context(), "GET", "/schemas", nil)
		var all []schema.Version
		harness.Must(t, errors.Join(err, json.Unmarshal(body, &all)))
		texts := map[int]string{}
		for _, v := range all {
			texts[v.ID] = v.Text
		}
		for id, name := range names.Range {
			if got := texts[id.(int)]; got != schemaNamed(name.(string)).Text {
				t.Fatalf("on n%d id %d is %q, and was given to %s", i+1, id, got, name)
			}
		}
		if len(texts) != len(all) || c.Nodes[i+1].Is().Said("skips a record") > 0 {
			t.Errorf("n%d has read one id for two schemas", i+1)
		}
	}
	t.Logf("%d registrations were acknowledged", acknowledged.Load())
}

func TestSchemaIDsJumpAfterARestore(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := harness.Standalone(t)
	_, client := m.WithRegistry()
	register := func(name string) int {
		v, err := registerPatiently(t, client, name, schemaNamed(name))
		harness.Must(t, err)
		return v.ID
	}
	m.Start()
	kept := register("kept")
	m.BackUp()
	lost := register("lost")
	m.LoseDisk()
	m.Restore()
	m.Start()
	if again, next := register("kept"), register("next"); again != kept || next <= lost {
		t.Errorf("the ids are %d and %d; before the restore they were %d and %d", again, next, kept, lost)
	}
	for _, args := range [][]string{{"delete", "--yes"}, {"alter", "--config", "cleanup.policy=delete"}} {
		harness.ExpectExit(t, 1, "holds the schema registry", slices.Concat([]string{"topic"}, args, []string{"_schemas", "--bootstrap-server", m.Kafka})...)
	}
}

func TestTheRegistryOnlyReadsWhileAnotherOneRuns(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := harness.Standalone(t)
	_, client := m.WithRegistry()
	m.Start()
	m.C.Create("_schemas", 1, 1)
	outsider := m.C.NewClient(kgo.ConsumerGroup("schema-registry"), kgo.GroupProtocol("sr"), kgo.ConsumeTopics("_schemas"))
	harness.Must(t, outsider.ProduceSync(t.Context(), &kgo.Record{Topic: "_schemas",
		Key: []byte(`{"keytype":"SCHEMA","subject":"old","version":1,"magic":1}`), Value: []byte(`{"id":41,"schema":"\"int\""}`)}).FirstErr())
	harness.Must(t, outsider.PollFetches(t.Context()).Err())
	if v, err := registerPatiently(t, client, "old", schema.Definition{Text: `"int"`}); err != nil || v.ID != 41 {
		t.Errorf("a known schema has id %d (%v), want 41", v.ID, err)
	}
	_, err := registerPatiently(t, client, "new", schemaNamed("new"))
	harness.MustContain(t, fmt.Sprint(err), "Another schema registry")
	outsider.Close()
	harness.Until(t, "the registry takes over", func() bool {
		v, err := client.Register(t.Context(), "new", schemaNamed("new"))
		return err == nil && v.ID > 41
	})
}

func TestALinkMovesARegistryWithItsIDs(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	old, m := harness.Standalone(t), harness.Standalone(t)
	_, source := old.WithRegistry()
	_, client := m.WithRegistry()
	old.Start()
	m.Start()
	first, err := registerPatiently(t, source, "first", schemaNamed("first"))
	harness.Must(t, err)
	m.Do("link", "create", "old", "--from", old.Kafka, "--topics", "_schemas")
	harness.Until(t, "the mirror serves the schema", func() bool {
		v, _ := client.ByID(t.Context(), schema.ID{Number: first.ID})
		return v.Text == first.Text
	})
	_, err = registerPatiently(t, client, "next", schemaNamed("next"))
	harness.MustContain(t, fmt.Sprint(err), "is a mirror")

	m.Do("link", "failover", "old")
	var next schema.Version
	harness.Until(t, "the promoted registry takes a schema", func() bool {
		next, err = client.Register(t.Context(), "next", schemaNamed("next"))
		return err == nil
	})
	if late, err := registerPatiently(t, source, "late", schemaNamed("late")); err != nil || late.ID >= next.ID {
		t.Errorf("the source goes on with id %d (%v), and its successor with %d", late.ID, err, next.ID)
	}
}

// The cluster is secured, and no command is told where the registry is.
func TestTypedRecordsFromAnEdgeHostAreValidatedAndShownAsJSON(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f := newEdgeFleet(t, 1, "127.0.0.1", "--registry", "127.0.0.1:0")
	asAdmin := []string{"--bootstrap-server", f.Nodes[1].Kafka, "--command-config", f.login()}
	f.run(0, "", "deploy", f.topology("agents:", `schemas:
  lines-value: {schema: '{"type":"record","name":"Line","fields":[{"name":"n","type":"int"}]}'}
  secret-value: {schema: '"int"'}
topics:
  lines: {partitions: 3, configs: {schema.payload.validation: true}}
agents:`))
	h := f.host("web-1", "--label", "role=web")
	const line, secret, unknown = "\x00\x00\x00\x00\x01", "\x00\x00\x00\x00\x02", "\x00\x00\x00\x00\x03"
	harness.WriteFile(t, filepath.Join(h.logs, "app.log"), strings.Join([]string{"text", secret + "\x02", unknown + "\x02", line, line + "\x0e", ""}, "\n"))
	h.start()
	consume := append([]string{"topic", "consume", "lines"}, asAdmin...)
	harness.ExpectExit(t, 0, `{"n":7}`, append(consume, "-n", "1")...)
	harness.ExpectExit(t, 0, line+"\x0e", append(consume, "-n", "1", "--raw")...)
	var letters string
	harness.Until(t, "the other lines are dead letters", func() bool {
		letters, _, _ = harness.Call(t, "dlq", "list", "web/out", "-o", "json", "--server", h.data)
		return strings.Count(letters, `"reason"`) == 4
	})
	harness.MustContain(t, letters, "no schema id", "schema 2 is not a version of subject lines-value", "not found", "field n: ", "you may not read")
	if _, said, code := harness.CallWith(t, `{"n":8}`, append([]string{"topic", "produce", "lines", "--schema", "lines-value"}, asAdmin...)...); code != 0 {
		t.Fatal(said)
	}
	harness.ExpectExit(t, 0, `{"n":8}`, append(consume, "-n", "2")...)
}

func TestANodeRefusesWhatAHostWithoutARegistryCannotCheck(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	outside := harness.Standalone(t)
	url, _ := outside.WithRegistry()
	outside.Start()
	f := newEdgeFleet(t, 1, "127.0.0.1", "--schema-registry", url)
	f.run(0, "", "deploy", f.topology("agents:", `schemas: {lines-value: {schema: '"int"'}}
topics: {lines: {partitions: 3, configs: {confluent.value.schema.validation: true}}}
agents:`))
	for name, id := range map[string]int{"good": 1, "bad": 2} {
		h := f.host(name, "--label", "role=web")
		harness.WriteFile(t, filepath.Join(h.logs, "app.log"), "text\n"+string(schema.AppendID(nil, id))+"\x02\n") // taildir skips the NULs that begin a file
		if h.start(); name == "bad" {
			h.UntilSaid("Schema 2 not found")
		}
	}
	f.await("the good record is written and the bad one is held", func(v admin.Fleet) bool { return v.Topics["lines"] == 1 && v.Ledger.Held > 0 })
}
