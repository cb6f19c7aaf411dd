package s3_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/file"
	backend "github.com/sluicehq/sluice/actors/sink/internal/file/s3"
	"github.com/sluicehq/sluice/internal/client/s3"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// rig is a node for one hdfs sink at a time, which writes to a directory of its own.
type rig struct {
	t *testing.T
	bucket
	prefix, staging string
	properties      map[string]string
	backlogFiles    int
	unconditional   bool
	probes          bool // whether the store enforces If-None-Match
	wrap            func(http.RoundTripper) http.RoundTripper
	admit           func(int) error
	onPanic         func(any, []byte)
	cipher          *encryption.Cipher // of the staging files
	sink            api.Durable

	mu    sync.Mutex
	state api.State
	log   bytes.Buffer
	dead  []string // bodies
}

func newRig(t *testing.T, b bucket) *rig {
	r := &rig{t: t, bucket: b, prefix: rand.Text() + "/", staging: t.TempDir(), cipher: suiteCipher(t), state: api.State{}}
	r.properties = map[string]string{
		"hdfs.path": "s3a://lake/" + r.prefix + "%{dir}", "hdfs.fileType": "DataStream", "hdfs.fileSuffix": ".txt",
		"hdfs.rollCount": "1", "hdfs.rollSize": "0", "hdfs.rollInterval": "0",
	}
	t.Cleanup(r.abandon)
	return r
}

func (r *rig) Write(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.log.Write(p)
}

func (r *rig) logged(text string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return strings.Contains(r.log.String(), text)
}

func (r *rig) keep(_ context.Context, state api.State) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.Copy(r.state, state)
	maps.DeleteFunc(r.state, func(_ string, value []byte) bool { return value == nil })
	return nil
}

func (r *rig) open(at file.Location) (file.Backend, error) {
	config, err := s3.Configure(at.URL, at.Hadoop, at.Timeout)
	if err != nil {
		return nil, err
	}
	config.PartSize, config.WrapTransport, config.Conditional = s3.MinPartSize, r.wrap, !r.unconditional
	config.ConditionalTrusted = !r.probes
	return backend.OpenWith(at, config, r.backlogFiles)
}

func (r *rig) start() *rig { return r.startAs(false) }

func (r *rig) startAs(verifyOnly bool) *rig {
	r.t.Helper()
	s, err := file.HDFS(r.open)(topologies.SettingsOf(kinds.Sink, "hdfs", r.properties), api.Env{
		Log: slog.New(slog.NewTextHandler(r, nil)), State: maps.Clone(r.state), Keep: r.keep, Replays: true, Counters: &api.Counters{},
		StagingDir: r.staging, StagingCipher: r.cipher, AdmitStaging: r.admit, VerifyOnly: verifyOnly, OnPanic: r.onPanic,
		DeadLetter: func(s *record.Slab, i int, _, _ string) { r.dead = append(r.dead, string(s.Body(i))) },
	})
	if err != nil {
		r.t.Fatal(err)
	}
	r.sink = s.(api.Durable)
	return r
}

func (r *rig) abandon() {
	if r.sink != nil {
		r.sink.(api.Abandoner).Abandon()
	}
	r.sink = nil
}

func (r *rig) close() {
	r.t.Helper()
	err := r.sink.Close()
	if r.sink = nil; err != nil {
		r.t.Fatal(err)
	}
}

// try delivers events whose header dir has a value, and commits them.
func (r *rig) try(dir string, bodies ...string) error {
	slab := record.NewSlab(0)
	defer slab.Release()
	for _, body := range bodies {
		slab.Append([]byte(body))
	}
	slab.SetCommon("dir", []byte(dir))
	if err := r.sink.Deliver(r.t.Context(), &api.Batch{Views: []record.View{slab.View()}}); err != nil {
		return err
	}
	pending := r.sink.Pending()
	if pending == nil { // only dead letters
		return nil
	}
	state, err := pending.Sync()
	if err != nil {
		r.t.Fatal(err)
	}
	_ = r.keep(r.t.Context(), state)
	pending.Committed()
	return nil
}

func (r *rig) write(bodies ...string) {
	r.t.Helper()
	if err := r.try("d", bodies...); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) problem() string {
	if p := r.sink.(api.ProblemReporter).Problem(); p != nil {
		return p.Reason
	}
	return ""
}

func (r *rig) until(what string, done func() bool) {
	r.t.Helper()
	for deadline := time.After(time.Minute); !done(); {
		select {
		case <-time.After(10 * time.Millisecond):
		case <-deadline:
			r.t.Fatalf("gave up waiting until %s; problem %q", what, r.problem())
		}
	}
}

// expect checks that the objects hold exactly these lines, and that nothing else is left.
func (r *rig) expect(lines ...string) {
	r.t.Helper()
	var got []string
	for _, content := range r.objects(r.t, r.prefix) {
		got = append(got, strings.Fields(string(content))...)
	}
	if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(lines))) {
		r.t.Errorf("the objects hold %.20q, want %.20q", got, lines)
	}
	if uploads, staged := r.uploads(r.t, r.prefix), names(r.t, r.staging); len(uploads)+len(staged)+len(r.state) > 0 {
		r.t.Errorf("left behind: uploads %q, staging files %q, state %q", uploads, staged, r.state)
	}
}

// large returns an event that needs two parts.
func large() string { return strings.Repeat(rand.Text(), s3.MinPartSize/26+1000) }
