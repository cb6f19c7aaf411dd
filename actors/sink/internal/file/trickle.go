package file

import (
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
)

// A sink is under load from these rates on.
const (
	loadBytesPerSecond  = 4 << 20 // of bodies
	loadEventsPerSecond = 2000    // in full batches, which suggest a backlog
	// loadBurst is for how long it may exceed them.
	loadBurst = time.Second
)

// loadMeter is a leaky bucket that tells a trickle from load. Only what a trickle wrote is
// worth repacking: under load a second write would cost throughput, and blocks are large anyway.
type loadMeter struct {
	fullBatch atomic.Int64 // events; 0 until the sink actor has asked for it
	emptyAt   time.Time
}

// most implements api.Sized.
func (m *loadMeter) most(batchSize int) int {
	events := min(batchSize, batchFiles)
	m.fullBatch.Store(int64(events))
	return events
}

func (m *loadMeter) trickles(now time.Time) bool { return m.emptyAt.Sub(now) < loadBurst }

// delivered counts a batch whose delivery ends now.
func (m *loadMeter) delivered(batch *api.Batch, began time.Time) {
	bodyBytes := 0
	for _, v := range batch.Views {
		for i := v.First; i < v.First+v.Count; i++ {
			bodyBytes += len(v.Slab.Body(i))
		}
	}
	m.add(began, time.Now(), batch.Len(), bodyBytes)
}

func (m *loadMeter) add(began, ended time.Time, events, bodyBytes int) {
	cost := time.Duration(bodyBytes) * time.Second / loadBytesPerSecond
	if int64(events) == m.fullBatch.Load() {
		// A slow store or codec is under load at any rate, if it is busy for half of the time.
		cost = max(cost, time.Duration(events)*time.Second/loadEventsPerSecond, 2*ended.Sub(began))
	}
	if m.emptyAt.Before(began) {
		m.emptyAt = began
	}
	level := m.emptyAt.Add(cost).Sub(ended)
	m.emptyAt = ended.Add(min(level, 2*loadBurst))
}

// addSlack counts the bytes that a trickle has just flushed to f. Under mu.
func (f *file) addSlack() {
	if slack := f.packing.Slack(len(f.out)); slack > 0 && f.before > 0 {
		f.rec.Packing = f.packing
		f.rec.Slack += int64(slack)
	}
}

// slackShare is the part of a file from which on its slack is worth a repack.
const slackShare = 10

// fragmented reports whether the file is to be repacked, given its committed length.
func (r Record) fragmented(length int64) bool { return r.Slack*slackShare > length }
