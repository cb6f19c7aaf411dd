package oauth

import (
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"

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
		s.fetching = make(chan struct{})
		task.Go(task.Logged(s.log, "JWKS fetch"), func() { _ = s.load() })
	}
	// Stale keys wait for the fetch, since one may be revoked. During an outage they do not.
	if done := s.fetching; due && (!known || s.failure == nil) {
		s.mu.Unlock()
		select {
		case <-done:
		case <-ctx.Done():
		}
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
	err := task.Logged(s.log, "JWKS fetch").Try(func() error {
		text, err := s.fetch(ctx)
		if err == nil {
			keys, err = parseKeys(text)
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
		s.keys, s.backoff = keys, 0
	} else {
		s.backoff = min(max(2*s.backoff, s.minBackoff), s.maxBackoff)
	}
	if s.fetching != nil {
		close(s.fetching)
		s.fetching = nil
	}
	return err
}

// parseKeys skips the keys that cannot or must not verify a signature, as RFC 7517 asks.
func parseKeys(text []byte) ([]jose.JSONWebKey, error) {
	var set struct{ Keys []json.RawMessage }
	if json.Unmarshal(text, &set) != nil || set.Keys == nil {
		return nil, errors.New(`not a JSON Web Key Set: want {"keys": [...]}, which the provider's jwks_uri serves`)
	}
	if len(set.Keys) > maxKeys {
		return nil, fmt.Errorf("the JWKS has %d keys; the limit is %d", len(set.Keys), maxKeys)
	}
	var keys []jose.JSONWebKey
	for _, raw := range set.Keys {
		var key jose.JSONWebKey
		if key.UnmarshalJSON(raw) != nil || key.Use != "" && key.Use != "sig" {
			continue
		}
		switch public := key.Key.(type) {
		case *rsa.PublicKey:
			if bits := public.N.BitLen(); bits >= minRSABits && bits <= maxRSABits {
				keys = append(keys, key)
			}
		case *ecdsa.PublicKey, ed25519.PublicKey:
			keys = append(keys, key)
		}
	}
	return keys, nil
}
