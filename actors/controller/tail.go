package controller

import (
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
)

// tail is how far the actor has read the log. A goroutine reads, one at a time;
// meanwhile the reader is its own.
type tail struct {
	reader  *reader
	image   *Image // of what was read so far; nil before the first time
	reading bool
	again   bool // there may be more than what is being read
	failed  bool // the log could not be read
	learns  bool // nobody has led it since it began anew, and that was logged
	// since and size are the bytes of the log behind the last snapshot and of
	// the snapshot.
	since, size int
}

// reader makes images of a log, one after the other.
type reader struct {
	replay *replay
	at     record.Offset // is read next
	whole  bool          // the replay began where the log did
}

// readMax is how much of the log is read at once.
const readMax = 1 << 20

// read replays what is new in the log. image is nil when there is nothing that
// could be shown: a part of a snapshot says little.
func (r *reader) read(l Log) (image *Image, err error) {
	start, end := l.Bounds()
	if r.replay == nil || start > r.at {
		r.replay, r.at, r.whole = newReplay(), start, start == 0
	}
	buf := record.GetBuffer(readMax)
	defer func() { record.PutBuffer(buf) }()
	for r.at < end {
		if buf, err = l.Read(r.at, buf[:0]); err != nil {
			return nil, fmt.Errorf("read the metadata at %d: %w", r.at, err)
		}
		if len(buf) == 0 {
			return nil, fmt.Errorf("read the metadata at %d: no records below offset %d", r.at, end)
		}
		for rest := buf; len(rest) > 0; {
			var b record.Batch
			if b, rest, err = record.Split(rest); err != nil {
				return nil, fmt.Errorf("read the metadata at %d: %w", r.at, err)
			}
			if err := r.replay.add(b); err != nil {
				return nil, err
			}
			r.at = b.LastOffset() + 1
		}
	}
	if !r.whole && r.replay.snapshot < 0 {
		return nil, nil
	}
	image = r.replay.now.image
	image.Epoch = max(image.Epoch, r.at)
	r.replay.now = newEdit(image)
	return image, nil
}

// read reads what is new, behind the actor's back.
func (a *Actor) read() {
	_, end := a.env.Metadata.Bounds()
	switch {
	case a.reading:
		a.again = true
		return
	case a.failed || a.image != nil && end <= a.image.Epoch:
		return
	}
	if a.reader == nil {
		a.reader = &reader{}
	}
	a.reading, a.again = true, false
	r, metadata, tell, life := a.reader, a.env.Metadata, a.tell, a.life
	task.Go(a.env.Tree.Owner(a.self.Id), func() {
		image, err := r.read(metadata)
		tell(tailed{life, image, r.replay.since, r.replay.size, err})
	})
}

// retryAfter is how long a log that cannot be read is left alone.
const retryAfter = time.Second

// tailed goes on with what was read.
func (a *Actor) tailed(m tailed) {
	if m.life != a.life {
		return
	}
	a.reading = false
	a.loading.Attempted(m.err)
	if m.err != nil {
		if errors.Is(m.err, ErrNotController) {
			if !a.learns {
				a.env.Log.Info("reloading the metadata from the controller", "err", m.err)
			}
			a.learns = true
		} else {
			a.env.Log.Error("cannot read the metadata log; retrying", "err", m.err)
		}
		a.env.Tree.Note(a.self, supervise.Backoff, m.err.Error(), retryAfter)
		a.failed, a.reader = true, nil // from the beginning
		a.incarnation.After(retryAfter, retry{})
		return
	}
	if m.image != nil && (a.image == nil || m.image.Epoch >= a.image.Epoch) {
		a.env.Tree.Note(a.self, supervise.Running, "", 0)
		a.learns = false
		a.image, a.since, a.size = m.image, m.since, m.size
		a.show()
		a.collect()
	}
	a.settle()
	if a.again {
		a.read()
	}
}

// show lets others see the newest image, with who leads now.
func (a *Actor) show() {
	if a.image == nil {
		return
	}
	leader, _ := a.env.Metadata.Leader()
	if leader == 0 {
		leader = -1
	}
	if shown := a.shared.image.Load(); shown.Epoch > a.image.Epoch || shown.Epoch == a.image.Epoch && shown.Controller == leader && shown.ClusterID == a.image.ClusterID {
		return
	}
	image := *a.image
	image.Controller = leader
	a.shared.publish(&image)
}

// Replay builds the image of a metadata log from its batches, without a running
// controller. The image is empty if the log was trimmed and holds no complete snapshot.
func Replay(batches iter.Seq2[record.Batch, error]) (*Image, error) {
	r := newReplay()
	for b, err := range batches {
		if err == nil {
			err = r.add(b)
		}
		if err != nil {
			return nil, err
		}
	}
	if r.now.image.ClusterID == "" {
		return emptyImage(), nil
	}
	return r.now.image, nil
}
