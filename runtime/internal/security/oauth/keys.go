package oauth

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/task"
)

const (
	maxKeys      = 100
	minRSABits   = 2048
	maxRSABits   = 8192
	fetchTimeout = 5 * time.Second
	// unknownKeyInterval bounds the fetches that tokens with made-up key IDs can cause.
	unknownKeyInterval = 10 * time.Second
)

// keySet caches a JWKS. Logins cause its fetches, one at a time, so it has nothing to stop.
type keySet struct {
	fetch                  func(context.Context) ([]byte, error)
	refresh                time.Duration
	minBackoff, maxBackoff time.Duration
	log                    *slog.Logger

	mu       sync.Mutex
	keys     []jose.JSONWebKey
	skipped  []string      // why the other keys are not among them
	fetched  time.Time     // when the last fetch ended, well or not
	failure  error         // of the last fetch; the keys are then those of an earlier one
	backoff  time.Duration // after that failure
	fetching chan struct{} // closed when the running fetch ends; nil if none runs
}

// find returns the keys with an ID, or all for an empty one.
func (s *keySet) find(ctx context.Context, id string) ([]jose.JSONWebKey, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	known := len(s.matching(id)) > 0
	pause := s.refresh
	if s.failure != nil {
		pause = s.backoff
	} else if !known {
		pause = min(pause, unknownKeyInterval)
	}
	due := time.Since(s.fetched) >= pause
	if due && s.fetching == nil {
		period.OAuthKeys.FiredIf(known && s.failure == nil)
		s.fetching = make(chan struct{})
		task.Go(task.Logged(s.log, "JWKS fetch"), func() { _ = s.load() })
	}
	// Stale keys wait for the fetch, since one may be revoked. During an outage they do not.
	if done := s.fetching; due && (!known || s.failure == nil) {
		s.mu.Unlock()
		_ = task.Wait(ctx, done)
		s.mu.Lock()
		if ctx.Err() != nil {
			return nil, fmt.Errorf("waiting for the JWKS: %w", context.Cause(ctx))
		}
	}
	keys := s.matching(id)
	switch {
	case len(keys) > 0:
		return keys, nil
	case s.failure != nil:
		return nil, fmt.Errorf("no key %.64q is known, and the JWKS is unavailable: %w", id, s.failure)
	}
	return nil, fmt.Errorf("the JWKS has no usable key %.64q", id)
}

func (s *keySet) matching(id string) []jose.JSONWebKey {
	return slices.DeleteFunc(slices.Clone(s.keys), func(k jose.JSONWebKey) bool { return id != "" && k.KeyID != id })
}

// load fetches the keys. A failure keeps the old ones.
func (s *keySet) load() error {
	ctx, cancel := context.WithTimeout(context.Background(), fetchTimeout)
	defer cancel()
	var keys []jose.JSONWebKey
	var skipped []string
	err := task.Logged(s.log, "JWKS fetch").Try(func() error {
		text, err := s.fetch(ctx)
		if err == nil {
			keys, skipped, err = parseKeys(text)
		}
		return err
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err == nil && s.failure != nil:
		s.log.Info("the JWKS is available again", "keys", len(keys))
	case err != nil && s.failure == nil && s.fetching != nil:
		s.log.Warn("cannot fetch the JWKS; keeping the known keys and retrying with backoff", "keys", len(s.keys), "err", err)
	}
	if s.fetched, s.failure = time.Now(), err; err == nil {
		for _, why := range skipped {
			if !slices.Contains(s.skipped, why) {
				s.log.Warn("skipping a key of the JWKS; tokens signed with it are refused", "reason", why)
			}
		}
		s.keys, s.skipped, s.backoff = keys, skipped, 0
	} else {
		s.backoff = min(max(2*s.backoff, s.minBackoff), s.maxBackoff)
	}
	if s.fetching != nil {
		close(s.fetching)
		s.fetching = nil
	}
	return err
}
