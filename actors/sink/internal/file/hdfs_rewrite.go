package file

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/rewrite"
	"github.com/sluicehq/sluice/persistence/record"
)

// ErrLost is wrapped by the error of Publish for a sealed file that can never be published,
// such as one whose upload has expired. Its records are read from the topic again.
var ErrLost = errors.New("the upload cannot be completed")

// rangesMax bounds the spans of one commit, which is one record of the state topic.
const rangesMax = 100_000

// rewriter is what an hdfs sink needs to write the records of lost files again.
type rewriter struct {
	rule    uint32          // see rewrite.Span
	plan    *rewrite.Plan   // nil: every record is written
	skipped []record.Offset // see Skipped
}

var hostEscape = regexp.MustCompile(`%\[\w+\]`)

func newRewriter(h *hdfsSettings, env api.Env) (r rewriter, err error) {
	if !env.Portable {
		return r, nil
	}
	// The escapers have failed already if this does.
	host, _ := expandHost(strings.Join(hostEscape.FindAllString(h.below+h.filePrefix, -1), " "))
	e, zone := h.escapes, cmp.Or(h.escapes.Location, time.Local)
	r.rule = crc32.ChecksumIEEE(fmt.Appendln(nil, h.below, h.filePrefix+h.parquet.TableRule()+h.timeField, h.prefixMax, host, e.Round, e.Unit, e.Value, e.UseLocalTime, e.Compat, e.AllowSlash,
		time.Date(2026, 1, 1, 0, 0, 0, 0, zone), time.Date(2026, 7, 1, 0, 0, 0, 0, zone)))
	// Rules are stored. These two count only where they apply, so that the rule of other sinks stays the same.
	if e.Nested {
		r.rule = crc32.Update(r.rule, crc32.IEEETable, []byte("nested"))
	}
	if h.fields != nil {
		r.rule = crc32.Update(r.rule, crc32.IEEETable, []byte("fields"))
	}
	r.plan, err = rewrite.Load(env.State)
	return r, err
}

// noteSpans adds the records of a written batch to the spans of their files.
func (h *hdfs) noteSpans(batch *api.Batch) {
	if !h.env.Portable || batch.Places == nil {
		return
	}
	n := 0
	for view, v := range batch.Views {
		for i := range v.Count {
			f := h.placed[n]
			if n++; f == nil || f.refusal != nil || !f.rec.inS3() {
				continue
			}
			if f.rec.Span == nil {
				span := &rewrite.Span{Bucket: []byte(f.bucket.key), Rule: h.rewriter.rule}
				if h.escapes.UseLocalTime {
					span.WallMs = h.wall.UnixMilli()
				}
				h.files.mu.Lock()
				f.rec.Span = span
				h.files.mu.Unlock()
			}
			if f.rec.Span.AddFrom(batch.Origin, batch.Places[view]+record.Offset(i)) {
				h.generation.ranges++
			}
		}
	}
	h.generation.due = h.generation.due || h.generation.ranges >= rangesMax
}

// skipPublished says that record i is read again only because others near it were lost.
func (h *hdfs) skipPublished(batch *api.Batch, view, i int, now time.Time) bool {
	v := batch.Views[view]
	var err error
	expanded := int64(-1) // the time for which h.key is this record's
	place := batch.Place(view) + record.Offset(i-v.First)
	wanted := h.rewriter.plan.Wants(batch.Origin, place, func(span *rewrite.Span) bool {
		if expanded != span.WallMs {
			expanded, err = span.WallMs, h.expand(h.path, h.prefix, v.Slab, i, time.UnixMilli(span.WallMs))
		}
		// Where it cannot be told, a record is repeated and not lost.
		return span.Rule != h.rewriter.rule || err != nil || string(h.key) == string(span.Bucket)
	})
	if wanted {
		return false
	}
	h.rewriter.skipped = append(h.rewriter.skipped, place)
	// An open file of its bucket ends here, or its span would include this record.
	if b, err := h.bucketOf(v.Slab, i, now); err == nil {
		h.finish(b)
	}
	return true
}

// Skipped tells the sink actor what skipPublished has left out since the last call.
func (h *hdfs) Skipped() []record.Offset {
	skipped := h.rewriter.skipped
	h.rewriter.skipped = skipped[:0]
	return skipped
}

// UnpublishedFiles tells the sink actor which committed files of state are not published. Those of
// an earlier hdfs.path may never be, and do not count.
func (h *hdfs) UnpublishedFiles(state api.State) map[string]bool {
	keys := map[string]bool{}
	for key, value := range state {
		if _, isFile := keyNumber(key); !isFile {
			continue
		}
		if rec, err := decodeFileRecord(value); err == nil && rec.Length > 0 && rec.Store == h.at.Store() {
			keys[key] = true
		}
	}
	h.files.mu.Lock()
	defer h.files.mu.Unlock()
	for _, key := range slices.Concat(h.files.gone, h.files.renamed) {
		delete(keys, key)
	}
	return keys
}

// settleUpload deals with the result of publishing a sealed file, and says whether it has.
func (s *files) settleUpload(f *file, err error) bool {
	lost := errors.Is(err, ErrLost)
	if f.rec.Upload == nil || err != nil && !lost {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.poke()
	switch {
	case lost && f.rec.Span != nil:
		s.env.Log.Warn("an upload has expired or conflicts; its records are written again", "file", f.rec.location(), "events", f.rec.Events, "err", err)
		s.lost = append(s.lost, f)
		return true
	case lost:
		s.noteLostWithoutSpan(f)
	}
	// At once: if the object is moved while its record remains, a crash would repeat it.
	s.gone = append(s.gone, f.key)
	s.noteFinished(f)
	return true
}

// reportLost replaces the records of lost files by their spans, which ends the run. It first
// waits for the other uploads, since they often expire together. Under closing.
func (s *files) reportLost(ctx context.Context) {
	s.mu.Lock()
	lost := s.lost
	s.mu.Unlock()
	if len(lost) == 0 || s.anyProgressing(false) {
		return
	}
	state := api.State{}
	for _, f := range lost {
		state[f.key] = nil
		rewrite.MarkLost(state, f.rec.ID, f.rec.Span)
	}
	if s.env.Keep(ctx, state) == nil { // else the run ends too, and the next one finds them again
		s.mu.Lock()
		s.lost = s.lost[len(lost):]
		s.mu.Unlock()
	}
}
