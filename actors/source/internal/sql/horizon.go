package sql

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/text/servertext"
)

// heldMax is how long an open transaction may hold rows back before health shows it.
const heldMax = 20 * time.Second

var recheck = backoff.Policy{Min: 10 * time.Millisecond, Max: time.Second}

// horizon keeps the position from passing a row that is not committed yet. Keys are drawn
// in one order and committed in another, so the source notes the highest key, waits for the
// writers that may have drawn a lower one, and only then reads up to it. Rows therefore
// still come in the order of their keys, and the position stays a single value.
//
// PostgreSQL shows any user the open transactions. MySQL does not, but shows their rows.
type horizon struct {
	problems  *api.Problems
	bound     *string // rows up to this key may be emitted; nil: a new one is needed
	boundType string
	heldSince time.Time
}

// held notes what holds rows back; "" is nothing.
func (h *horizon) held(by string) {
	switch {
	case by == "":
		h.heldSince = time.Time{}
		h.problems.Report("horizon", nil)
	case h.heldSince.IsZero():
		h.heldSince = time.Now()
	case time.Since(h.heldSince) > heldMax:
		h.problems.Report("horizon", fmt.Errorf("new rows wait for %s, which may still commit an earlier row; end that transaction", by))
	}
}

const (
	// Autovacuum has no user. Drawing from a sequence takes a RowExclusiveLock too.
	openTransactions = `SELECT DISTINCT 'transaction ' || l.virtualtransaction || ' of pid ' || a.pid
FROM pg_locks l JOIN pg_stat_activity a ON a.pid = l.pid
WHERE a.datname = current_database() AND a.usesysid IS NOT NULL AND a.pid <> pg_backend_pid() AND NOT pg_is_in_recovery()`
	thatWrite            = ` AND (l.mode = 'RowExclusiveLock' OR l.locktype = 'transactionid')`
	preparedTransactions = `SELECT 'prepared transaction ' || transaction FROM pg_prepared_xacts WHERE database = current_database()`
	// A standby knows the primary's transactions only by their ids.
	standbyNextID = `SELECT txid_snapshot_xmax(txid_current_snapshot()) WHERE pg_is_in_recovery()`
	standbyBelow  = `SELECT 'a transaction on the primary' WHERE txid_snapshot_xmin(txid_current_snapshot()) < `
)

// mayBeTime is true also of seconds since 1970, which have ten digits.
func mayBeTime(key string) bool {
	whole, _, _ := strings.Cut(key, ".")
	return !isNumber.MatchString(key) || len(whole) >= 10
}

// awaitPostgres returns when the transactions that may commit a row up to key have ended.
func (h *horizon) awaitPostgres(ctx context.Context, db *session, key string, timeout time.Duration) error {
	list := func(text string) (names []string, err error) {
		err = db.query(ctx, statement{text: text, readOnly: true, timeout: timeout}, func(rows *sql.Rows) error {
			for rows.Next() {
				var name string
				if err := rows.Scan(&name); err != nil {
					return err
				}
				names = append(names, name)
			}
			return nil
		})
		return names, visibilityError(err)
	}
	open := openTransactions
	if !mayBeTime(key) { // now() is the start of a transaction, which may not have written yet
		open += thatWrite
	}
	queries := []string{open, preparedTransactions} // in this order, as the one can become the other
	next, err := list(standbyNextID)
	if err != nil {
		return err
	}
	if len(next) == 1 && isNumber.MatchString(next[0]) {
		queries = []string{standbyBelow + next[0]}
	}
	defer h.held("")
	for _, text := range queries {
		waiting, err := list(text)
		for n := 0; err == nil && len(waiting) > 0; n++ {
			if h.held(servertext.OneLine(waiting[0])); !backoff.Sleep(ctx, recheck.Delay(n)) {
				return ctx.Err()
			}
			var still []string
			still, err = list(text)
			waiting = slices.DeleteFunc(waiting, func(name string) bool { return !slices.Contains(still, name) })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func visibilityError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("look for open transactions (wait.for.transactions): %w", err)
}

// within is how many rows of p lie up to the bound, and whether no more will. full says
// that more rows follow p.
func (h *horizon) within(p *page, full bool) (n int, reached bool) {
	key := *h.bound
	if ordered(key, h.boundType) {
		if n = slices.IndexFunc(p.rows, func(r row) bool { return falls(r.key, key, h.boundType) }); n >= 0 {
			return n, true
		}
		return len(p.rows), !full
	}
	// Only the server can order texts.
	switch n = p.through(key); {
	case n > 0:
		return n, n < len(p.rows) || !full
	case full:
		return len(p.rows), false
	}
	return 0, true // the bound's row is gone
}

// through is the number of rows up to the last with key, or 0.
func (p *page) through(key string) int {
	n := len(p.rows)
	for n > 0 && !mayTie(p.rows[n-1].key, key) {
		n--
	}
	return n
}

// committedPrefix is how many rows of p come before the first row that only dirty has, the
// same query run just before with READ UNCOMMITTED. full says that more rows follow dirty.
func committedPrefix(p, dirty *page, full bool) int {
	left := map[string]int{}
	for _, r := range p.rows {
		left[r.key]++
	}
	end := slices.IndexFunc(dirty.rows, func(r row) bool {
		left[r.key]--
		return left[r.key] < 0
	})
	switch {
	case end >= 0:
		dirty.rows = dirty.rows[:end+1]
	case !full:
		return len(p.rows)
	}
	if dirty.dropLastKey(); len(dirty.rows) == 0 {
		return 0
	}
	return p.through(dirty.rows[len(dirty.rows)-1].key)
}
