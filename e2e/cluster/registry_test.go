package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/e2e/tier"
	"github.com/sluicehq/sluice/internal/schema"
)

func schemaNamed(name string) schema.Definition {
	return schema.Definition{Text: `{"type":"record","name":"` + name + `","fields":[]}`}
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
		v, err := client.Register(t.Context(), name, schemaNamed(name))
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
	if v, err := client.Register(t.Context(), "old", schema.Definition{Text: `"int"`}); err != nil || v.ID != 41 {
		t.Errorf("a known schema has id %d (%v), want 41", v.ID, err)
	}
	_, err := client.Register(t.Context(), "new", schemaNamed("new"))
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
	first, err := source.Register(t.Context(), "first", schemaNamed("first"))
	harness.Must(t, err)
	m.Do("link", "create", "old", "--from", old.Kafka, "--topics", "_schemas")
	harness.Until(t, "the mirror serves the schema", func() bool {
		v, _ := client.ByID(t.Context(), schema.ID{Number: first.ID})
		return v.Text == first.Text
	})
	_, err = client.Register(t.Context(), "next", schemaNamed("next"))
	harness.MustContain(t, fmt.Sprint(err), "is a mirror")

	m.Do("link", "failover", "old")
	var next schema.Version
	harness.Until(t, "the promoted registry takes a schema", func() bool {
		next, err = client.Register(t.Context(), "next", schemaNamed("next"))
		return err == nil
	})
	if late, err := source.Register(t.Context(), "late", schemaNamed("late")); err != nil || late.ID >= next.ID {
		t.Errorf("the source goes on with id %d (%v), and its successor with %d", late.ID, err, next.ID)
	}
}
