package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"
)

// The tool "disk" is what is left of a durable produce without a client, a network,
// an index or a protocol: each replica of a partition appends the batches that wait
// to a file and syncs it, and a batch is done when most replicas have. The disk allows
// a broker that keeps a file for each partition at least as much.

// batchDefault is the bytes of franz-go's batches at most.
const batchDefault = 1_000_000

// onDisk writes the load into files below dir, with the window of its producers.
func (l load) onDisk(ctx context.Context, dir string) (time.Duration, error) {
	perBatch := max(cmp.Or(l.batch, batchDefault)/l.size, 1)
	batches := (l.records + perBatch - 1) / perBatch
	window := max(min(kafkaWindow*l.producers, bufferMax/(l.partitions*perBatch*l.size)), 1)
	var payload []byte
	for i, values := 0, l.payloads(); i < window*perBatch; i++ {
		payload = append(payload, values[i%len(values)]...)
	}
	ctx, fail := context.WithCancelCause(ctx)
	var replicas, producers sync.WaitGroup
	defer replicas.Wait()
	defer fail(nil)
	began := time.Now()
	for i := range l.partitions {
		p := diskPartition{
			batches: (batches + i) / l.partitions, majority: int32(l.replicas/2 + 1), payload: payload, done: make(chan struct{}, window),
		}
		for r := range l.replicas {
			queue := make(chan *atomic.Int32, p.batches)
			p.queues = append(p.queues, queue)
			replicas.Go(func() { fail(p.replicate(ctx, filepath.Join(dir, fmt.Sprint(i, "-", r)), queue)) })
		}
		producers.Go(func() { p.produce(ctx) })
	}
	producers.Wait()
	return time.Since(began), context.Cause(ctx)
}

// diskPartition knows of a batch only how many replicas have it.
type diskPartition struct {
	batches  int
	majority int32
	payload  []byte               // of a whole window
	done     chan struct{}        // batches that most have; it holds a window
	queues   []chan *atomic.Int32 // batches that wait, by replica
}

// produce keeps the window full until all batches are done.
func (p *diskPartition) produce(ctx context.Context) {
	sent := 0
	for done := range p.batches {
		for ; sent < min(done+cap(p.done), p.batches); sent++ {
			copies := new(atomic.Int32)
			for _, queue := range p.queues {
				queue <- copies
			}
		}
		select {
		case <-p.done:
		case <-ctx.Done():
			return
		}
	}
}

// replicate is one replica, until ctx ends or the disk fails.
func (p *diskPartition) replicate(ctx context.Context, path string, queue chan *atomic.Int32) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	defer f.Close()
	window := cap(p.done)
	for {
		var group []*atomic.Int32
		for len(group) == 0 || len(queue) > 0 && len(group) < window {
			select {
			case copies := <-queue:
				group = append(group, copies)
			case <-ctx.Done():
				return nil
			}
		}
		if _, err := f.Write(p.payload[:len(p.payload)/window*len(group)]); err != nil {
			return err
		}
		if err := fdatasync(f); err != nil {
			return err
		}
		for _, copies := range group {
			if copies.Add(1) == p.majority {
				p.done <- struct{}{}
			}
		}
	}
}
