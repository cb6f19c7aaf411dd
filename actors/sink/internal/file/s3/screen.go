package s3

import (
	"context"
	"errors"
	"path"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/internal/client/s3"
	"github.com/sluicehq/sluice/internal/task"
)

const (
	probeName    = file.ProbeName
	verdictsKept = 10_000
	refusalHolds = 10 * time.Second // so that a corrected policy soon counts
	probesAtOnce = 16
)

// probe asks whether the store takes a key, by beginning an upload without parts.
func probe(ctx context.Context, client *s3.Client, key string) error {
	ctx, cancel := context.WithTimeout(ctx, client.Timeout)
	defer cancel()
	u, err := client.CreateUpload(ctx, key, "")
	if err == nil {
		_ = client.Abort(ctx, u) // it may be denied, and the upload takes no space
	}
	return err
}

// screen tells the keys that the store refuses for good from an outage, in which it refuses
// all: a key counts as refused only if it fails both before and after another one works.
type screen struct {
	client *s3.Client
	health *storeHealth

	mu       sync.Mutex
	verdicts map[string]verdict   // by probed key
	accepted string               // the last key that a probe has passed
	stuck    map[string]*stuckDir // directories with a staged file that was refused
}

type verdict struct {
	refusal error
	at      time.Time
}

// stuckDir catches a refusal that probes miss, such as one of PutObject alone.
type stuckDir struct {
	err        error
	otherWorks bool // since the first refusal
	confirmed  bool // refused again after that
}

// Screen implements file.Screener.
func (b *backend) Screen(ctx context.Context, names []string) ([]error, error) {
	if err := b.admit(ctx); err != nil {
		return nil, err
	}
	keys := make([]string, len(names))
	for i, name := range names {
		keys[i] = objectKey(file.Record{Dir: b.Dir, Final: name})
	}
	refusals, err := b.screen.check(ctx, keys)
	if err != nil {
		return nil, refused{unavailable{err}}
	}
	return refusals, nil
}

func (s *screen) check(ctx context.Context, keys []string) ([]error, error) {
	refusals := make([]error, len(keys))
	var unknown []int
	for i, key := range keys {
		var known bool
		if known, refusals[i] = s.known(key); !known {
			unknown = append(unknown, i)
		}
	}
	suspects, err := s.probeAll(ctx, keys, unknown, refusals)
	if err != nil || len(suspects) == 0 {
		return refusals, err
	}
	if !s.anyWorks(ctx) {
		// A policy may deny nothing but multipart uploads, so only a real upload shows an outage.
		if s.anyStuck() {
			return nil, refusals[suspects[0]]
		}
		for _, i := range suspects {
			refusals[i] = nil
		}
		return refusals, nil
	}
	suspects, err = s.probeAll(ctx, keys, suspects, refusals)
	for _, i := range suspects {
		s.note(keys[i], refusals[i])
	}
	return refusals, err
}

// probeAll probes the chosen keys, and returns those that may be refused, with the reasons in
// results. An error is an outage.
func (s *screen) probeAll(ctx context.Context, keys []string, chosen []int, results []error) (suspects []int, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var workers task.Group
	for first := range min(probesAtOnce, len(chosen)) {
		workers.Start(func() {
			for n := first; n < len(chosen) && ctx.Err() == nil; n += probesAtOnce {
				i := chosen[n]
				var e *s3.Error
				switch results[i] = probe(ctx, s.client, keys[i]); {
				case results[i] == nil, errors.As(results[i], &e) && e.Code == "NotImplemented":
					results[i] = nil
					s.note(keys[i], nil)
				case !s3.MayRefuseKey(results[i]):
					cancel(results[i])
				}
			}
		})
	}
	if workers.Wait(); ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	for _, i := range chosen {
		if results[i] != nil {
			suspects = append(suspects, i)
		}
	}
	return suspects, nil
}

// anyWorks probes the last key that worked, and one directly below hdfs.path.
func (s *screen) anyWorks(ctx context.Context) bool {
	s.mu.Lock()
	last := s.accepted
	s.mu.Unlock()
	return last != "" && probe(ctx, s.client, last) == nil || probe(ctx, s.client, s.health.prefix+probeName) == nil
}

func (s *screen) anyStuck() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.stuck) > 0
}

func (s *screen) known(key string) (known bool, refusal error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if d := s.stuck[path.Dir(key)]; d != nil && d.confirmed {
		return true, d.err
	}
	v, ok := s.verdicts[key]
	if !ok || v.refusal != nil && time.Since(v.at) >= refusalHolds {
		return false, nil
	}
	return true, v.refusal
}

func (s *screen) note(key string, refusal error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.verdicts) >= verdictsKept {
		clear(s.verdicts)
	}
	if s.verdicts[key] = (verdict{refusal, time.Now()}); refusal == nil {
		s.accepted = key
		s.health.writable.Store(true)
	}
}

// observe learns from an attempt to upload a staged file.
func (s *screen) observe(key string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	dir := path.Dir(key)
	switch d := s.stuck[dir]; {
	case err == nil:
		s.health.writable.Store(true)
		delete(s.stuck, dir)
		for _, other := range s.stuck {
			other.otherWorks = true
		}
	case !s3.MayRefuseKey(err):
	case d == nil:
		s.stuck[dir] = &stuckDir{err: err}
		clear(s.verdicts) // the policy has changed
	default:
		d.confirmed = d.otherWorks
	}
}
