package certs

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/task"
)

// pollInterval is how often the files are read. A change takes effect within two polls.
const pollInterval = time.Second

// Endpoint is a Server or a Cluster.
type Endpoint interface {
	stores() []*store
	anchors() anchors
	closeUntrusted(*slog.Logger)
	// failures counts failed handshakes by reason.
	failures() map[Reason]int64
}

// Watcher reloads the certificates of a node's endpoints when their files change.
// Open connections stay, unless the new CAs or revocation lists refuse their certificates.
type Watcher struct {
	log  *slog.Logger
	stop chan struct{}
	done sync.WaitGroup

	mu        sync.Mutex
	closed    bool
	endpoints []watched
}

type watched struct {
	Endpoint
	name string
	log  *slog.Logger
}

// enforce applies a reload of the CAs or the revocation lists to the open connections.
func (e watched) enforce(before anchors) {
	if e.anchors() != before {
		e.closeUntrusted(e.log)
	}
}

// NewWatcher returns a watcher that costs nothing until something is added.
func NewWatcher(log *slog.Logger) *Watcher { return &Watcher{log: log, stop: make(chan struct{})} }

// Add watches e. name stands for it in logs and metrics: a listener's name, "http" or "cluster".
func (w *Watcher) Add(name string, e Endpoint) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed {
		return
	}
	log := w.log.With("listener", name)
	if s, ok := e.(*Server); ok {
		for _, warning := range s.warnings {
			log.Warn(warning)
		}
	}
	for _, s := range e.stores() {
		s.logWarnings(log)
		s.warnOfExpiry(time.Now(), log)
	}
	if w.endpoints = append(w.endpoints, watched{e, name, log}); len(w.endpoints) == 1 {
		w.done.Go(func() { task.Retry(w.stop, task.Logged(w.log, "certificate watcher"), w.poll) })
	}
}

func (w *Watcher) poll() {
	for range task.Ticks(w.stop, pollInterval) {
		w.refresh(false)
	}
}

// Reload loads changed files at once, as SIGHUP asks for.
func (w *Watcher) Reload() { w.refresh(true) }

// ReloadFile loads the stores that come from path at once, and says why one stays as it was.
func (w *Watcher) ReloadFile(path string) (err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, e := range w.endpoints {
		before := e.anchors()
		for _, s := range e.stores() {
			if !slices.Contains(s.source.paths, path) {
				continue
			}
			if s.refresh(true, e.log); s.err != nil && err == nil {
				err = fmt.Errorf("%s keeps its previous %s: %w", e.name, s.kind, s.source.wrap(s.err))
			}
		}
		e.enforce(before)
	}
	return err
}

// Watches reports whether an endpoint has that name, in any case.
func (w *Watcher) Watches(name string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.ContainsFunc(w.endpoints, func(e watched) bool { return strings.EqualFold(e.name, name) })
}

func (w *Watcher) refresh(now bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, e := range w.endpoints {
		before := e.anchors()
		for _, s := range e.stores() {
			s.refresh(now, e.log)
			s.warnOfExpiry(time.Now(), e.log)
		}
		e.enforce(before)
	}
}

// Close ends the polling. The endpoints keep what they have.
func (w *Watcher) Close() {
	w.mu.Lock()
	if !w.closed {
		w.closed = true
		close(w.stop)
	}
	w.mu.Unlock()
	w.done.Wait()
}

// Status is the state of one endpoint.
type Status struct {
	Name     string
	Stores   []StoreStatus
	Failures map[Reason]int64
}

// StoreStatus is the state of a keystore, a truststore or a file of revocation lists.
type StoreStatus struct {
	Kind      string    // keystore, truststore or crl
	Expires   time.Time // of the certificate in use that expires first
	ReloadErr error     // why the present files are not in use
}

// Status returns the state of every endpoint.
func (w *Watcher) Status() []Status {
	w.mu.Lock()
	defer w.mu.Unlock()
	var all []Status
	for _, e := range w.endpoints {
		status := Status{Name: e.name, Failures: e.failures()}
		for _, s := range e.stores() {
			status.Stores = append(status.Stores, StoreStatus{s.kind, s.current.Load().expiry(), s.err})
		}
		all = append(all, status)
	}
	return all
}
