package remotedir

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// rig is a source with its store and its channel, over restarts.
type rig struct {
	*memStore
	t      *testing.T
	source *source
	cancel func()

	lock        sync.Mutex
	bodies      []string
	checkpoints map[string][]api.Checkpoint
	room        int // batches that the channel still takes
	unsettled   bool

	writersUnknown bool
}

func inRig(t *testing.T, test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, memStore: &memStore{files: map[string]*memFile{}}, checkpoints: map[string][]api.Checkpoint{}, room: 1 << 30, cancel: func() {}}
		defer func() { r.cancel() }()
		test(r)
	})
}

func settings(pairs ...string) topologies.Settings {
	values := map[string]topologies.Value{}
	for i := 0; i < len(pairs); i += 2 {
		values[pairs[i]] = topologies.Value{Text: pairs[i+1]}
	}
	kind, _ := kinds.Lookup(kinds.Source, "spooldir")
	return topologies.NewSettings(kind, "r1", values)
}

// restart runs a new source until it is idle.
func (r *rig) restart(pairs ...string) {
	r.cancel()
	c := readConfig(settings(pairs...))
	c.origin, c.dir, c.writersUnknown = "mem://", "/in", r.writersUnknown
	env := api.Env{Log: slog.New(slog.DiscardHandler), Counters: new(api.Counters), Checkpoints: r.checkpoints}
	r.source = newSource(c, env, func() (Store, error) { return r.memStore, nil })
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- r.source.Run(ctx, r) }()
	r.cancel = func() {
		cancel()
		if err := <-ended; err != nil {
			r.t.Error(err)
		}
	}
	r.idle()
}

func (r *rig) idle() {
	time.Sleep(2 * time.Minute)
	synctest.Wait()
}

func (r *rig) Emit(ctx context.Context, batch *record.Slab, at api.Checkpoint) error {
	defer batch.Release()
	if r.room--; r.room < 0 {
		<-ctx.Done()
		return ctx.Err()
	}
	r.lock.Lock()
	defer r.lock.Unlock()
	for i := range batch.Len() {
		r.bodies = append(r.bodies, string(batch.Body(i)))
	}
	if r.checkpoints[at.Stream] = []api.Checkpoint{at}; at.Gone {
		delete(r.checkpoints, at.Stream)
	}
	if !r.unsettled {
		r.source.Settled(at)
	}
	return nil
}

func (r *rig) Store(context.Context, *record.Slab) error { panic("not used") }

func (r *rig) want(bodies ...string) {
	r.t.Helper()
	r.lock.Lock()
	defer r.lock.Unlock()
	if !slices.Equal(r.bodies, bodies) {
		r.t.Fatalf("got %d events %.200s, want %d %.200s", len(r.bodies), fmt.Sprint(r.bodies), len(bodies), fmt.Sprint(bodies))
	}
}

func (r *rig) wantProblem(words string) {
	r.t.Helper()
	p := r.source.Problem()
	if (p == nil) != (words == "") || p != nil && !strings.Contains(p.Reason, words) {
		r.t.Fatalf("the problem is %+v, want %q", p, words)
	}
}

func gzipped(text string) string {
	var b bytes.Buffer
	w, _ := gzip.NewWriterLevel(&b, gzip.BestSpeed)
	_, _ = w.Write([]byte(text))
	_ = w.Close()
	return b.String()
}

func TestFinishedFilesAreReadOnceAndLeftInPlace(t *testing.T) {
	inRig(t, func(r *rig) {
		long := strings.Repeat("x", 5000)
		for _, name := range []string{"a.tmp", "_SUCCESS", ".hidden", "_temporary/a", "b.COMPLETED"} {
			r.put("/in/"+name, "skipped\n")
		}
		r.put("/in/z", "1\n"+long+"\n")
		r.put("/in/empty", "")
		r.put("/in/day=1/a.gz", gzipped("2\n")+gzipped("3"))
		before := r.names()
		r.restart("recursiveDirectorySearch", "true")
		r.want("1", long, "2", "3")
		// Neither a restart nor a time out of sight makes it read a file again.
		r.restart("ignorePattern", "z")
		r.restart("recursiveDirectorySearch", "true")
		r.want("1", long, "2", "3")
		if !slices.Equal(r.names(), before) {
			t.Errorf("the store has %q, and had %q", r.names(), before)
		}
		r.put("/in/z", "4\n")
		r.idle()
		r.want("1", long, "2", "3", "4")
		if len(r.checkpoints) != 3 {
			t.Errorf("checkpoints for three files: %v", r.checkpoints)
		}
	})
}

func TestReadingResumesAfterRestartsAndBrokenConnections(t *testing.T) {
	lines := make([]string, 9000)
	for i := range lines {
		lines[i] = fmt.Sprintf("%0400d", i)
	}
	text := strings.Join(lines, "\n")
	for name, data := range map[string]string{"/in/a": text, "/in/a.gz": gzipped(text)} {
		inRig(t, func(r *rig) {
			r.put(name, data)
			r.cutAfter = len(data) / 7
			for range 4 {
				r.room = 30
				r.restart()
			}
			r.want(lines...)
			r.wantProblem("")
		})
	}
}

func TestQuotedLineBreaksOfCSVAreJoinedOverRestarts(t *testing.T) {
	records := []string{"a;b", "1;\"x\ny\"", "2;\"x\ny\""}
	text := strings.Join(records, "\n")
	for name, data := range map[string]string{"/in/a": text, "/in/a.gz": gzipped(text)} {
		inRig(t, func(r *rig) {
			r.put(name, data)
			for range records {
				r.room = 1
				r.restart("batchSize", "1", "interceptors", "p", "interceptors.p.type", "parse", "interceptors.p.format", "csv")
			}
			r.want(records...)
		})
	}
}

func TestOnlyTheNewPartOfAFileThatGrowsIsRead(t *testing.T) {
	plain := func(text string) string { return text }
	for name, pack := range map[string]func(string) string{"/in/a b": plain, "/in/a.gz": gzipped} {
		inRig(t, func(r *rig) {
			r.put(name, pack("1\n"))
			r.restart()
			r.put(name, pack("1\n")+pack("2\n"))
			r.room = 0 // it stops before the new checkpoint is stored
			r.idle()
			r.cancel()
			r.cancel, r.room = func() {}, 100
			r.restart()
			r.put(name, pack("1\n2\n")) // uploaded again
			r.idle()
			r.want("1", "2")
			r.put(name, pack("0\n2\n3\n"))
			r.idle()
			r.want("1", "2", "0", "2", "3")
			if len(r.checkpoints) != 1 {
				t.Errorf("checkpoints for one file: %v", r.checkpoints)
			}
		})
	}
}

func TestACheckpointWithoutAChecksumIsContinuedInTheSameInode(t *testing.T) {
	inRig(t, func(r *rig) {
		r.put("/in/a", "1\n2\n")
		const stream = "mem:///in/a 1:2:0"
		r.checkpoints[stream] = []api.Checkpoint{{Stream: stream, Pos: 2*2 + 1}}
		r.restart()
		r.want("2")
	})
}

func TestAHalfWrittenLineWaitsWhereWritersAreUnknown(t *testing.T) {
	inRig(t, func(r *rig) {
		put := func(text string) {
			r.put("/in/a", text)
			r.change(func() { r.files["/in/a"].Modified = time.Now() })
		}
		r.writersUnknown = true
		put("or")
		r.restart()
		put("order\n")
		r.idle()
		put("order\nlast")
		r.idle()
		r.want("order")
		time.Sleep(10 * time.Minute)
		r.want("order", "last")
	})
}

func TestABatchEndsWhereAChannelThatIsAheadHasStopped(t *testing.T) {
	inRig(t, func(r *rig) {
		r.put("/in/a", "1\n2\n3\n")
		r.room = 2
		r.restart("batchSize", "1")
		for stream, at := range r.checkpoints {
			r.checkpoints[stream] = []api.Checkpoint{{Stream: stream}, at[0]}
		}
		r.room = 1
		r.restart()
		r.want("1", "2", "1", "2")
	})
}

func TestAFileIsRenamedOrDeletedOnlyOnceTheChannelsHaveIt(t *testing.T) {
	for policy, want := range map[[2]string][]string{{"trackingPolicy", "rename"}: {"/in/a.COMPLETED"}, {"deletePolicy", "immediate"}: nil} {
		inRig(t, func(r *rig) {
			r.put("/in/a", "1\n")
			r.unsettled = true
			r.restart(policy[:]...)
			if !slices.Equal(r.names(), []string{"/in/a"}) {
				t.Fatalf("%v before it was settled: %q", policy, r.names())
			}
			r.restart(policy[:]...)
			r.want("1")
			if !slices.Equal(r.names(), want) || len(r.checkpoints) > 0 {
				t.Errorf("%v left %q and %v", policy, r.names(), r.checkpoints)
			}
		})
	}
}

func TestAFileThatCannotBeReadIsNamedAndHoldsUpNoOther(t *testing.T) {
	whole := gzipped(strings.Repeat("lost\n", 1000))
	for words, f := range map[string]memFile{
		"decompress":          {Entry: Entry{Path: "/in/a.gz"}, data: []byte(whole[:len(whole)-4])},
		"Parquet":             {Entry: Entry{Path: "/in/a"}, data: []byte("PAR1\x15\x04")},
		"deserializer = AVRO": {Entry: Entry{Path: "/in/a"}, data: []byte("Obj\x01\x04")},
		"SequenceFile header": {Entry: Entry{Path: "/in/a"}, data: []byte("SEQ\x06\x21org")},
		"permission denied":   {Entry: Entry{Path: "/in/a"}, data: []byte("1\n"), err: fs.ErrPermission},
	} {
		inRig(t, func(r *rig) {
			r.put(f.Path, string(f.data))
			r.files[f.Path].err = f.err
			r.put("/in/b", "next\n")
			r.restart("deletePolicy", "immediate")
			r.want("next")
			r.wantProblem(words)
			r.wantProblem(f.Path)
			if !slices.Equal(r.names(), []string{f.Path}) {
				t.Errorf("%s: the store has %q", words, r.names())
			}
			_ = r.Delete(t.Context(), f.Path)
			r.idle()
			r.wantProblem("")
		})
	}
}

func TestItWaitsForAStoreThatIsDownAndForAWriter(t *testing.T) {
	inRig(t, func(r *rig) {
		r.put("/in/a", "1\n")
		r.down, r.files["/in/a"].err = true, ErrBeingWritten
		r.restart()
		r.wantProblem("the store is down")
		r.change(func() { r.down = false })
		r.idle()
		r.wantProblem("")
		r.want()
		r.change(func() { r.files["/in/a"].err = nil })
		r.idle()
		r.want("1")
	})
}

func TestAnUnknownSchemeIsRefused(t *testing.T) {
	s := settings("spoolDir", "ftp://user:secret@host/in")
	_, err := New(s, api.Env{ValidateOnly: true})
	if !Wanted(s) || err == nil || !strings.Contains(err.Error(), "cannot read from ftp://") || strings.Contains(err.Error(), "secret") {
		t.Errorf("got %v", err)
	}
}

type missingDir struct{ *memStore }

func (missingDir) List(context.Context, string, func(Entry) error) error { return fs.ErrNotExist }

func TestVerifySaysWhatToDoAboutAMissingDirectory(t *testing.T) {
	s := newSource(config{dir: "/in"}, api.Env{}, func() (Store, error) { return missingDir{&memStore{}}, nil })
	if err := s.Verify(t.Context()); !strings.HasSuffix(fmt.Sprint(err), "; correct spoolDir, or create the directory") {
		t.Errorf("got %v, want the next step for a missing directory", err)
	}
}
