package interceptor

import (
	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/actors/source/interceptor/internal/reject"
	"github.com/sluicehq/sluice/internal/java/charsets"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// regexFilter keeps or drops the records whose body holds a match. A record
// that takes too long to match is rejected.
type regexFilter struct {
	matcher   Matcher
	exclude   bool
	charset   *charsets.Charset
	decoded   []byte
	onTimeout reject.Policy
	batch     *record.Slab
	keep      func(i int) bool // wanted, made once
}

func newRegexFilter(s topologies.Settings, env Env) (Interceptor, error) {
	m, err := CompileJava(s.String("regex"))
	if err != nil {
		s.Fail("regex", err.Error())
		return nil, s.Err()
	}
	f := &regexFilter{matcher: m, exclude: s.Bool("excludeEvents"), charset: charsets.Default(), onTimeout: reject.Withhold(env.DeadLetters)}
	f.keep = f.wanted
	return f, s.Err()
}

func (f *regexFilter) Intercept(batch *record.Slab) error {
	f.batch = batch
	batch.Keep(f.keep)
	f.batch = nil
	return nil
}

func (f *regexFilter) wanted(i int) bool {
	// The records that a tombstone deletes may have matched.
	if !f.exclude && recordfield.IsTombstone(f.batch, i) {
		return true
	}
	body := f.batch.Body(i)
	if !f.charset.UTF8() {
		f.decoded = f.charset.Decode(f.decoded[:0], body)
		body = f.decoded
	}
	found, err := f.matcher.Match(body)
	if err != nil {
		return timedOut(f.onTimeout, f.batch, i)
	}
	return found != f.exclude
}
