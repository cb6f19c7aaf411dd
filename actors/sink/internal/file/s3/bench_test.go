package s3_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/file"
	backend "github.com/sluicehq/sluice/actors/sink/internal/file/s3"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

const (
	benchObject  = 64 << 20
	benchObjects = 8
	benchEvent   = 1 << 10 // with its newline
	benchBatch   = 1 << 10
	benchCommit  = 16 // batches, about what a sink delivers while its last commit is synced
)

// BenchmarkBesideABareClient stores 512 MiB in SeaweedFS twice: with minio-go's PutObject
// from memory, and as events through the sink, staging and fsync included.
func BenchmarkBesideABareClient(b *testing.B) {
	peer := usePeer(b)
	client, err := minio.New(strings.TrimPrefix(peer.Endpoint, "http://"), &minio.Options{
		Creds: credentials.NewStaticV4(peer.AccessKey, peer.SecretKey, ""), Region: "us-east-1",
	})
	if err != nil {
		b.Fatal(err)
	}
	data := make([]byte, benchObject)
	_, _ = rand.Read(data)
	var bare, sink time.Duration
	for b.Loop() {
		dir, start := rand.Text(), time.Now()
		for i := range benchObjects {
			if _, err := client.PutObject(b.Context(), peer.Bucket, fmt.Sprint(dir, "/", i), bytes.NewReader(data), benchObject, minio.PutObjectOptions{}); err != nil {
				b.Fatal(err)
			}
		}
		bare += time.Since(start)
		start = time.Now()
		throughSink(b, peer.URL(dir), data)
		sink += time.Since(start)
		if got := len(peer.List(b, dir)); got != 2*benchObjects {
			b.Fatalf("%d objects, want %d", got, 2*benchObjects)
		}
		peer.Rclone(b, "delete", peer.Remote(dir))
	}
	megabytes := float64(b.N) * benchObjects * benchObject / 1e6
	b.ReportMetric(megabytes/bare.Seconds(), "bare-MB/s")
	b.ReportMetric(megabytes/sink.Seconds(), "sink-MB/s")
	b.ReportMetric(bare.Seconds()/sink.Seconds(), "sink/bare")
}

func throughSink(b *testing.B, url string, data []byte) {
	staging := b.TempDir()
	s, err := file.HDFS(backend.Open)(topologies.SettingsOf(kinds.Sink, "hdfs", map[string]string{
		"hdfs.path": url, "hdfs.fileType": "DataStream", "hdfs.rollCount": fmt.Sprint(benchObject / benchEvent), "hdfs.rollSize": "0", "hdfs.rollInterval": "0",
	}), api.Env{
		Log: slog.New(slog.DiscardHandler), Replays: true, Counters: &api.Counters{}, StagingDir: staging,
		Keep: func(context.Context, api.State) error { return nil },
	})
	if err != nil {
		b.Fatal(err)
	}
	slab := record.NewSlab(benchBatch * benchEvent)
	defer slab.Release()
	for i := range benchBatch {
		slab.Append(data[i*benchEvent:][:benchEvent-1])
	}
	for i := 1; i <= benchObjects*benchObject/benchEvent/benchBatch && err == nil; i++ {
		if err = s.Deliver(b.Context(), &api.Batch{Views: []record.View{slab.View()}}); err == nil && i%benchCommit == 0 {
			pending := s.(api.Durable).Pending()
			_, err = pending.Sync()
			pending.Committed()
		}
	}
	for err == nil && len(names(b, staging)) > 2 { // Close waits only so long
		<-time.After(10 * time.Millisecond)
	}
	if err = errors.Join(err, s.Close()); err != nil {
		b.Fatal(err)
	}
}
