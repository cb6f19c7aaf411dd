package main

import (
	"bytes"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/load/freeport"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestClientsMayTryTopicsOfTheirOwnWithTheDemo(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	addr, err := freeport.Addr()
	if err != nil {
		t.Fatal(err)
	}
	over := make(chan string, 1)
	go func() {
		var out, errs bytes.Buffer
		run([]string{"demo", "--seconds", "2", "--kafka", addr}, &out, &errs)
		over <- out.String() + errs.String()
	}()
	cl := newKafkaClient(t, kgo.SeedBrokers(addr), kgo.AllowAutoTopicCreation(), kgo.MetadataMinAge(100*time.Millisecond), kgo.RecordDeliveryTimeout(30*time.Second))
	err = cl.ProduceSync(t.Context(), &kgo.Record{Topic: "mine", Value: []byte("x")}).FirstErr()
	if said := <-over; err != nil {
		t.Errorf("%v\n%s", err, said)
	}
}
