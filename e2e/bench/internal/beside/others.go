package beside

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	natsserver "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/sluicehq/sluice/internal/load/loadgen"
)

// serveArg makes the program a node of kfake or JetStream. Its argument is an embedded, as JSON.
const serveArg = "-serve"

// embedded is a node of a peer that is a Go library.
type embedded struct {
	Product, Dir, Routes string
	Addr, Cluster        netip.AddrPort
	Sync                 bool // before it acknowledges; without that kfake has no files
}

func (e embedded) serve(ctx context.Context) error {
	if e.Product == kfakeName {
		options := []kfake.Opt{kfake.Ports(int(e.Addr.Port())), kfake.NumBrokers(1)}
		if e.Sync {
			options = append(options, kfake.DataDir(e.Dir), kfake.SyncWrites())
		}
		if _, err := kfake.NewCluster(options...); err != nil {
			return err
		}
	} else {
		o := &natsserver.Options{Host: e.Addr.Addr().String(), Port: int(e.Addr.Port()), JetStream: true, StoreDir: e.Dir, SyncAlways: e.Sync, NoSigs: true}
		if e.Routes != "" {
			o.ServerName, o.Routes = fmt.Sprint("n", o.Port), natsserver.RoutesFromStr(e.Routes)
			o.Cluster = natsserver.ClusterOpts{Name: "bench", Host: o.Host, Port: int(e.Cluster.Port())}
		}
		s, err := natsserver.NewServer(o)
		if err != nil {
			return err
		}
		s.Start()
	}
	<-ctx.Done()
	return nil
}

// jetStream produces through JetStream's own client, asynchronously. One node has one stream. A cluster
// has a stream for each partition, and each message stands for a batch: five of a partition are in
// flight, as with an idempotent Kafka producer.
func (c *client) jetStream(ctx context.Context) error {
	names, pending := []string{c.topic}, 4000
	if c.Nodes > 1 {
		for pending = 5 * c.Partitions; len(names) < c.Partitions; {
			names = append(names, fmt.Sprint(c.topic, "-", len(names)))
		}
	}
	conn, err := nats.Connect("nats://" + strings.Join(c.Brokers, ",nats://"))
	if err != nil {
		return err
	}
	defer conn.Close()
	js, err := jetstream.New(conn, jetstream.WithPublishAsyncMaxPending(pending),
		jetstream.WithPublishAsyncErrHandler(func(_ jetstream.JetStream, _ *nats.Msg, err error) { c.check(err) }))
	streams := make([]jetstream.Stream, len(names))
	for i := 0; i < len(names) && err == nil; i++ {
		err = until(ctx, "the cluster to form", func() (err error) {
			ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
			defer cancel()
			streams[i], err = js.CreateStream(ctx, jetstream.StreamConfig{Name: names[i], Storage: jetstream.FileStorage, Replicas: c.Nodes})
			return err
		})
	}
	if err := errors.Join(err, c.settle()); err != nil {
		return err
	}
	value, records, most := loadgen.RandomValues(c.Size), 0, c.MB*1e6/c.Size
	w := c.stopwatch()
	for records < most && ctx.Err() == nil && (records%64 != 0 || time.Since(w.began) < c.Span) {
		if _, err := js.PublishAsync(names[records%len(names)], value(records)); err == nil {
			records++
		} else if !errors.Is(err, jetstream.ErrTooManyStalledMsgs) { // which comes after a wait
			return err
		}
	}
	select {
	case <-js.PublishAsyncComplete():
	case <-ctx.Done():
	}
	c.throughput(w, "produce", records)
	held := 0
	for _, s := range streams {
		info, err := s.Info(ctx)
		if err != nil {
			return err
		}
		held += int(info.State.Msgs)
	}
	if held != records {
		return fmt.Errorf("%d records were acknowledged, and the streams have %d", records, held)
	}
	return nil
}
