package sql

import (
	"slices"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/fuzztest"
)

func FuzzCustomQuery(f *testing.F) {
	f.Add("SELECT id FROM t WHERE id > $@$ /* c */ ORDER BY id LIMIT 0, 10 FOR UPDATE;", "7", false)
	f.Add("SELECT DISTINCT ON (a) * FROM (SELECT * FROM t WHERE '$@$' < at FETCH FIRST ROW ONLY) x", "it's", true)
	f.Fuzz(func(t *testing.T, text, position string, postgres bool) {
		fuzztest.LimitAllocation(t, len(text)+len(position))
		query, err := parseTemplate(text, postgres)
		if err != nil {
			return
		}
		found, err := findClauses(query.tokens)
		if err != nil {
			return
		}
		before := slices.Clone(query.tokens)
		for _, want := range []selection{nextRows, tiedRows, topRow} {
			rewritten := template{postgres: postgres, tokens: found.rewrite(query.tokens, want, 0, 100)}
			_, _, _ = rewritten.render(position)
		}
		if !slices.Equal(query.tokens, before) {
			t.Errorf("rewriting changed the query to %q", query.tokens)
		}
	})
}
